# A pod from which to copy a run's results, since the image of Silhouette has no shell. Anyone who may run commands in it can
# also read the partitions, so delete it afterwards. It stops by itself after an hour.
apiVersion: v1
kind: Pod
metadata:
  name: friends-results
  labels:
    claim: friends-parts
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  # As a container's first process, sleep ignores the signal to stop.
  terminationGracePeriodSeconds: 1
  # Only one machine at a time can mount the claim, so this pod joins any workers that still run.
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              claim: friends-parts
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: shell
      image: busybox:1.37
      command: [sleep, "3600"]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: parts
          mountPath: /parts
          readOnly: true
  volumes:
    - name: parts
      persistentVolumeClaim:
        claimName: friends-parts
