# Only these jobs create the replicas' data directories, so a replica that finds its directory empty can conclude that it
# has lost data. If applied a second time, the jobs fail and change nothing.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-control-plane-0
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 10Gi } }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: bootstrap-control-plane-0
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: bootstrap }
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: bootstrap }
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A volume may be bound to the node that first uses it, so the jobs run on separate nodes, as the replicas will.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: bootstrap }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: bootstrap
          image: baton:0.5.0
          args: [bootstrap, --replica, control-plane-0, --config, /etc/baton/control-plane.json]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - {
                name: config,
                mountPath: /etc/baton/control-plane.json,
                subPath: control-plane-0.json,
                readOnly: true,
              }
            - { name: data, mountPath: /var/lib/baton }
      volumes:
        - name: config
          secret: { secretName: control-plane, defaultMode: 288 } # 0440
        - name: data
          persistentVolumeClaim: { claimName: data-control-plane-0 }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-control-plane-1
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 10Gi } }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: bootstrap-control-plane-1
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: bootstrap }
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: bootstrap }
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A volume may be bound to the node that first uses it, so the jobs run on separate nodes, as the replicas will.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: bootstrap }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: bootstrap
          image: baton:0.5.0
          args: [bootstrap, --replica, control-plane-1, --config, /etc/baton/control-plane.json]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - {
                name: config,
                mountPath: /etc/baton/control-plane.json,
                subPath: control-plane-1.json,
                readOnly: true,
              }
            - { name: data, mountPath: /var/lib/baton }
      volumes:
        - name: config
          secret: { secretName: control-plane, defaultMode: 288 } # 0440
        - name: data
          persistentVolumeClaim: { claimName: data-control-plane-1 }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-control-plane-2
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 10Gi } }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: bootstrap-control-plane-2
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: bootstrap }
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: bootstrap }
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A volume may be bound to the node that first uses it, so the jobs run on separate nodes, as the replicas will.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: bootstrap }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: bootstrap
          image: baton:0.5.0
          args: [bootstrap, --replica, control-plane-2, --config, /etc/baton/control-plane.json]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - {
                name: config,
                mountPath: /etc/baton/control-plane.json,
                subPath: control-plane-2.json,
                readOnly: true,
              }
            - { name: data, mountPath: /var/lib/baton }
      volumes:
        - name: config
          secret: { secretName: control-plane, defaultMode: 288 } # 0440
        - name: data
          persistentVolumeClaim: { claimName: data-control-plane-2 }
