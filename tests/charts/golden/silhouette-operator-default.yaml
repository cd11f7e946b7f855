---
# Source: silhouette-operator/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "silhouette-operator"
  namespace: "silhouette-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: silhouette-operator
      app.kubernetes.io/instance: "silhouette-operator"
  # Egress is not restricted, because the API server's address differs between installations.
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: http
          protocol: TCP
---
# Source: silhouette-operator/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "silhouette-operator"
  namespace: "silhouette-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
spec:
  maxUnavailable: 1
  # A pod that is not Ready does not block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: silhouette-operator
      app.kubernetes.io/instance: "silhouette-operator"
---
# Source: silhouette-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "silhouette-operator"
  namespace: "silhouette-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
# The operator's pods ask for a token, and no others get one.
automountServiceAccountToken: false
---
# Source: silhouette-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: silhouette-operator:silhouette-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  - apiGroups: [silhouette.dev]
    resources: [silhouetteclusters]
    verbs: [get, list, watch]
  - apiGroups: [silhouette.dev]
    resources: [silhouetteclusters/status]
    verbs: [patch]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [services, serviceaccounts]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, patch, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [list, create]
---
# Source: silhouette-operator/templates/rbac.yaml
# Lets the administrators and editors of a namespace manage clusters in it, and its viewers see them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: silhouette-operator:silhouette-system-edit
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
- apiGroups: [silhouette.dev]
  resources: [silhouetteclusters, silhouetteclusters/scale]
  verbs: [create, delete, deletecollection, patch, update]
# So that a tenant can grant it to an operator of its own.
- apiGroups: [silhouette.dev]
  resources: [silhouetteclusters/status]
  verbs: [patch]
---
# Source: silhouette-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: silhouette-operator:silhouette-system-view
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
- apiGroups: [silhouette.dev]
  resources: [silhouetteclusters, silhouetteclusters/status, silhouetteclusters/scale]
  verbs: [get, list, watch]
---
# Source: silhouette-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: silhouette-operator:silhouette-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: silhouette-operator:silhouette-system
subjects:
  - kind: ServiceAccount
    name: "silhouette-operator"
    namespace: "silhouette-system"
---
# Source: silhouette-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: silhouette-operator-lease
  namespace: "silhouette-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: ["silhouette-operator"]
    verbs: [create]
---
# Source: silhouette-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: silhouette-operator-lease
  namespace: "silhouette-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: silhouette-operator-lease
subjects:
  - kind: ServiceAccount
    name: "silhouette-operator"
    namespace: "silhouette-system"
---
# Source: silhouette-operator/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: "silhouette-operator"
  namespace: "silhouette-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
spec:
  # Headless, so that Prometheus scrapes every operator, including standbys.
  clusterIP: None
  selector:
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/instance: "silhouette-operator"
  ports:
    - name: http
      port: 7605
      targetPort: http
      appProtocol: http
---
# Source: silhouette-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "silhouette-operator"
  namespace: "silhouette-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: silhouette-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: silhouette-operator
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: 0.4.0
    helm.sh/chart: silhouette-operator-0.4.0
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: silhouette-operator
      app.kubernetes.io/instance: "silhouette-operator"
  # A new operator is running before an old one stops, so it can take over at once.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
        app.kubernetes.io/instance: silhouette-operator
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: silhouette-operator
        app.kubernetes.io/part-of: silhouette
        app.kubernetes.io/version: 0.4.0
        helm.sh/chart: silhouette-operator-0.4.0
    spec:
      serviceAccountName: "silhouette-operator"
      automountServiceAccountToken: true
      enableServiceLinks: false
      # The operator finishes its current reconciliation first, which may take a minute.
      terminationGracePeriodSeconds: 75
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: silhouette-operator
          image: "silhouette:0.4.0"
          imagePullPolicy: IfNotPresent
          command: [silhouette-operator]
          args:
            - run
            - --http-addr=0.0.0.0:7605
            - --log-format=json
            - --log-level=info
            - --lease-name=silhouette-operator
            - --lease-namespace=silhouette-system
          env:
            # Without the default apiVersion spelled out, a change to server-side apply would report a conflict.
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.name
            # Nodes and the operator listen on IPv6 if the pod's primary address is IPv6.
            - name: POD_IP
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: status.podIP
          ports:
            - name: http
              containerPort: 7605
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: silhouette-operator
              app.kubernetes.io/instance: "silhouette-operator"
