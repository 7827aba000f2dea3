# Workers. Sandboxes are processes inside the worker's container: they share its limits, and stop with it. The volume holds
# the highest fence that the worker has seen, and artifacts. ../kustomize/jails isolates functions from the worker and each other.
apiVersion: v1
kind: Service
metadata:
  name: worker
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: worker }
spec:
  # Only for DNS names: data planes reach a worker's TLS listener at <pod>.worker.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: baton, app.kubernetes.io/component: worker }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: worker
  namespace: baton
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: worker }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: worker
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: worker }
spec:
  serviceName: worker
  replicas: 2
  podManagementPolicy: Parallel
  minReadySeconds: 10
  # A pod that is scaled away leaves no volume behind, which would bind a later pod to a node that may be gone.
  persistentVolumeClaimRetentionPolicy: { whenScaled: Delete, whenDeleted: Retain }
  selector:
    matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: worker }
  template:
    metadata:
      labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: worker }
    spec:
      # Functions run in this pod: they get neither a token nor the addresses of other services.
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A stop moves the sandboxes, and waits for running asynchronous calls, for up to an hour.
      terminationGracePeriodSeconds: 3660
      # The first two pods never share a node: their volumes could bind them to it for good. Further pods may.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          minDomains: 2
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchExpressions:
              - { key: statefulset.kubernetes.io/pod-name, operator: In, values: [worker-0, worker-1] }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: worker }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: worker
          image: baton:0.13.0
          args: [worker, --config, /etc/baton/worker.json, --ephemeral]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # A function's sandboxes are spread over nodes.
            - name: BATON_HOST_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: BATON_WORKER_MEMORY_MIB
              valueFrom: { resourceFieldRef: { resource: requests.memory, divisor: 1Mi } }
          ports:
            - { name: entry, containerPort: 7300 }
            - { name: admin, containerPort: 7401 }
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 2
            timeoutSeconds: 2
          startupProbe:
            httpGet: { path: /healthz, port: admin }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          # It needs neither a leader nor NATS. A hung process cannot handle SIGTERM, so it gets no grace period.
          livenessProbe:
            exec: { command: [bash, /opt/baton/deploy/liveness.sh, '7401'] }
            periodSeconds: 5
            timeoutSeconds: 300
            failureThreshold: 2
            terminationGracePeriodSeconds: 1
          # The worker offers its functions the requested memory, less its own need.
          resources:
            requests: { cpu: 500m, memory: 1280Mi }
            limits: { cpu: '2', memory: 4Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - {
                name: config,
                mountPath: /etc/baton/worker.json,
                subPathExpr: $(POD_NAME).json,
                readOnly: true,
              }
            - { name: tls, mountPath: /etc/baton/tls/worker, readOnly: true }
            - { name: data, mountPath: /var/lib/baton }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: config
          secret: { secretName: worker, defaultMode: 288 } # 0440
        - name: tls
          secret: { secretName: worker-tls, defaultMode: 288, optional: true }
        - name: tmp
          emptyDir: { sizeLimit: 1Gi }
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: worker }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
