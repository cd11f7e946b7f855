# The web server from which the demonstration downloads its list. It serves the ConfigMap `source`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: source
spec:
  selector:
    matchLabels: {app: source}
  template:
    metadata:
      labels: {app: source}
    spec:
      automountServiceAccountToken: false
      # As a container's first process, httpd ignores the signal to stop.
      terminationGracePeriodSeconds: 1
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      volumes:
        - name: files
          configMap: {name: source}
      containers:
        - name: httpd
          image: busybox:1.37
          command: [busybox, httpd, -f, -p, "8080", -h, /files]
          readinessProbe:
            tcpSocket: {port: 8080}
          volumeMounts: [{name: files, mountPath: /files, readOnly: true}]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 32Mi}
---
apiVersion: v1
kind: Service
metadata:
  name: source
spec:
  selector: {app: source}
  ports: [{port: 80, targetPort: 8080}]
