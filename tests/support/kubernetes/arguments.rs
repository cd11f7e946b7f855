//! Command-line arguments of the control plane's programs.

use std::net::SocketAddr;

/// The controllers that matter to the operator. Not the volume binder: without volumes, it would undo the status that a
/// test gives a claim.
const CONTROLLERS: [&str; 16] = [
    "clusterrole-aggregation-controller",
    "cronjob-controller",
    "disruption-controller",
    "endpoints-controller",
    "endpointslice-controller",
    "garbage-collector-controller",
    "job-controller",
    "namespace-controller",
    "node-lifecycle-controller",
    "persistentvolumeclaim-protection-controller",
    "pod-garbage-collector-controller",
    "root-ca-certificate-publisher-controller",
    "serviceaccount-controller",
    "serviceaccount-token-controller",
    "statefulset-controller",
    "taint-eviction-controller",
];

/// The audit policy: eviction requests, with their bodies.
pub(super) const AUDIT_POLICY: &str = "
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - {level: Request, resources: [{group: '', resources: [pods/eviction]}]}
  - {level: None}
";

/// An etcd that serves `clients`. It does not sync, since its data is not needed after the tests.
pub(super) fn etcd(clients: SocketAddr, peers: SocketAddr) -> Vec<String> {
    let mut arguments = owned([
        "--name=tests",
        "--data-dir=etcd",
        "--unsafe-no-fsync",
        // Long timeouts, so that etcd keeps its leadership on a busy machine.
        "--heartbeat-interval=1000",
        "--election-timeout=10000",
        "--log-level=warn",
    ]);
    arguments.extend([
        format!("--listen-client-urls=http://{clients}"),
        format!("--advertise-client-urls=http://{clients}"),
        format!("--listen-peer-urls=http://{peers}"),
        format!("--initial-advertise-peer-urls=http://{peers}"),
        format!("--initial-cluster=tests=http://{peers}"),
    ]);
    arguments
}

/// An API server at `address` that keeps its objects in `etcd`. It lists the key in `service-accounts.pub`, and signs
/// tokens with the one in `signing.key`.
pub(super) fn api_server(etcd: SocketAddr, address: SocketAddr, issuer: &str) -> Vec<String> {
    let mut arguments = owned([
        "--tls-cert-file=server.crt",
        "--tls-private-key-file=server.key",
        "--client-ca-file=authority.crt",
        "--authorization-mode=RBAC",
        // As on OpenShift.
        "--enable-admission-plugins=OwnerReferencesPermissionEnforcement",
        "--service-account-key-file=service-accounts.pub",
        "--service-account-signing-key-file=signing.key",
        "--service-cluster-ip-range=10.96.0.0/16",
        // The Service `kubernetes` cannot have a loopback address, and no test needs it.
        "--endpoint-reconciler-type=none",
        "--audit-policy-file=audit-policy.yaml",
        "--audit-log-path=audit.log",
        // Write the record at once, so that tests need not wait for it.
        "--audit-log-mode=blocking",
    ]);
    arguments.extend([
        format!("--service-account-issuer={issuer}"),
        format!("--etcd-servers=http://{etcd}"),
        format!("--bind-address={}", address.ip()),
        format!("--advertise-address={}", address.ip()),
        format!("--secure-port={}", address.port()),
    ]);
    arguments
}

/// A controller manager that serves its own metrics at `address`.
pub(super) fn controller_manager(address: SocketAddr) -> Vec<String> {
    let mut arguments = owned([
        "--kubeconfig=manager.kubeconfig",
        "--service-account-private-key-file=service-accounts.key",
        "--root-ca-file=authority.crt",
        "--leader-elect=false",
        "--cert-dir=manager",
    ]);
    arguments.extend([
        format!("--controllers={}", CONTROLLERS.join(",")),
        format!("--bind-address={}", address.ip()),
        format!("--secure-port={}", address.port()),
    ]);
    arguments
}

fn owned<const COUNT: usize>(arguments: [&str; COUNT]) -> Vec<String> {
    arguments.map(str::to_owned).into()
}
