//! A company's authority, with a root and an intermediate, and clusters that use it.

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use anyhow::Result;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth},
    IsCa, Issuer, KeyIdMethod, KeyPair, RevokedCertParams, SanType, SerialNumber,
};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, node::Node};

pub(super) const DAY: Duration = Duration::from_hours(24);

pub(super) const ACCESS: &str = "\
cluster: blue
nodes: [{host: '*.nodes.corp.example'}]
grants:
  - {host: ADMIN.corp.example, role: administrator}
  - {uri: 'spiffe://corp.example/workers/*', role: worker, worker: w0}
  - {uri: 'spiffe://corp.example/workers/*', role: coordinator, rounds: ['scratch-*']}
revoked: []
";

/// What a certificate says, valid from a minute ago for a day, for clients and servers.
pub(super) fn request(names: &[&str]) -> Result<CertificateParams> {
    let (uris, hosts): (Vec<&str>, _) = names.iter().partition(|name| name.contains("://"));
    let mut request = CertificateParams::new(hosts.into_iter().map(str::to_owned).collect::<Vec<_>>())?;
    for uri in uris {
        request.subject_alt_names.push(SanType::URI(uri.try_into()?));
    }
    let now = SystemTime::now();
    (request.not_before, request.not_after) = ((now - Duration::from_mins(1)).into(), (now + DAY).into());
    request.serial_number = Some(fastrand::u64(1..).into());
    request.distinguished_name = DistinguishedName::new();
    request.extended_key_usages = vec![ServerAuth, ClientAuth];
    Ok(request)
}

/// The request of a node, which clients reach by its address.
pub(super) fn request_of(node: &Node) -> Result<CertificateParams> {
    request(&[&format!("{}.nodes.corp.example", node.name()), &node.addresses().client.ip().to_string()])
}

/// A root or an intermediate.
pub(super) struct Authority {
    pub(super) certificate: String,
    pub(super) serial: SerialNumber,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    pub(super) fn root(name: &str) -> Result<Self> {
        Self::new(name, None, SystemTime::now() + 3_650 * DAY)
    }

    /// An intermediate that has been valid for a year.
    pub(super) fn intermediate(&self, name: &str, until: SystemTime) -> Result<Self> {
        Self::new(name, Some(self), until)
    }

    fn new(name: &str, above: Option<&Self>, until: SystemTime) -> Result<Self> {
        let (mut request, key, serial) = (request(&[])?, KeyPair::generate()?, SerialNumber::from(fastrand::u64(1..)));
        request.distinguished_name.push(DnType::CommonName, name);
        (request.not_before, request.not_after) = ((SystemTime::now() - 365 * DAY).into(), until.into());
        (request.is_ca, request.serial_number) = (IsCa::Ca(BasicConstraints::Unconstrained), Some(serial.clone()));
        request.extended_key_usages.clear();
        let certificate = match above {
            Some(above) => request.signed_by(&key, &above.issuer)?,
            None => request.self_signed(&key)?,
        };
        Ok(Self { certificate: certificate.pem(), serial, issuer: Issuer::new(request, key) })
    }

    /// Writes `NAME.crt`, with this authority's certificate after it, and `NAME.key`.
    pub(super) fn issue(&self, request: &CertificateParams, name: &Path) -> Result<()> {
        let key = KeyPair::generate()?;
        fs::write(name.with_extension("key"), key.serialize_pem())?;
        Ok(fs::write(name.with_extension("crt"), request.signed_by(&key, &self.issuer)?.pem() + &self.certificate)?)
    }

    /// A revocation list with this serial number, as PEM.
    pub(super) fn revoke(&self, serial_number: SerialNumber) -> Result<String> {
        let now = SystemTime::now();
        let revoked =
            RevokedCertParams { serial_number, revocation_time: now.into(), reason_code: None, invalidity_date: None };
        let list = CertificateRevocationListParams {
            this_update: now.into(),
            next_update: (now + DAY).into(),
            crl_number: 1.into(),
            issuing_distribution_point: None,
            revoked_certs: vec![revoked],
            key_identifier_method: KeyIdMethod::Sha256,
        };
        Ok(list.signed_by(&self.issuer)?.pem()?)
    }
}

/// A cluster whose certificates have only the company's own names.
pub(super) struct Company {
    pub(super) cluster: Cluster,
    pub(super) root: Authority,
    pub(super) issuing: Authority,
}

impl Company {
    /// Gives the nodes their files without starting them. Tests call them as the administrator.
    pub(super) fn unstarted(size: usize) -> Result<Self> {
        let root = Authority::root("Corp Root")?;
        let issuing = root.intermediate("Corp Issuing", SystemTime::now() + 365 * DAY)?;
        let mut company = Self { cluster: Cluster::unstarted(size, Configuration::short_times())?, root, issuing };
        for node in company.cluster.nodes() {
            let directory = company.holder(node.name(), &company.issuing, &request_of(node)?)?;
            fs::write(directory.join("access.yaml"), ACCESS)?;
            let configuration =
                Configuration::short_times().set("tls.directory", directory.display().to_string().into());
            node.configure(&configuration.time("tls.reload_interval", Duration::from_millis(200)))?;
        }
        let administrator = company.holder("administrator", &company.issuing, &request(&["admin.Corp.example"])?)?;
        company.cluster.call_with(Some(administrator));
        Ok(company)
    }

    pub(super) async fn start(mut self) -> Result<Self> {
        self.cluster.start_all().await?;
        self.cluster.form().await?;
        Ok(self)
    }

    /// The directory of a node or a caller.
    pub(super) fn directory(&self, name: &str) -> PathBuf {
        self.cluster.folder().join("company").join(name)
    }

    /// Writes `tls.crt`, `tls.key` and `ca.crt` to a holder's directory, and returns that.
    pub(super) fn holder(&self, name: &str, issuer: &Authority, request: &CertificateParams) -> Result<PathBuf> {
        let directory = self.directory(name);
        fs::create_dir_all(&directory)?;
        fs::write(directory.join("ca.crt"), &self.root.certificate)?;
        issuer.issue(request, &directory.join("tls"))?;
        Ok(directory)
    }
}
