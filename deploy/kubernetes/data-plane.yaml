# Data planes. Each saves its routing tables to a file, so it can serve after a restart even if the control plane is down.
apiVersion: v1
kind: Service
metadata:
  name: data-plane
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
  ports:
    - { name: caller, port: 8080 }
    - { name: peer, port: 8081 }
    - { name: admin, port: 7400 }
---
# For callers of functions.
apiVersion: v1
kind: Service
metadata:
  name: functions
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
spec:
  selector: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
  ports:
    - { name: https, port: 443, targetPort: caller }
---
# For browsers, with the certificates of `baton https enable` and `baton cert set`.
# To publish it, set `type: LoadBalancer` and `externalTrafficPolicy: Local`, which keeps the callers' addresses.
apiVersion: v1
kind: Service
metadata:
  name: public
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
spec:
  selector: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
  ports:
    - { name: https, port: 443, targetPort: public-https }
    - { name: http, port: 80, targetPort: public-http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: data-plane
  namespace: baton
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: data-plane
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
spec:
  serviceName: data-plane
  replicas: 2
  podManagementPolicy: Parallel
  minReadySeconds: 5
  # A pod that is scaled away leaves no volume behind, which would bind a later pod to a node that may be gone.
  persistentVolumeClaimRetentionPolicy: { whenScaled: Delete, whenDeleted: Retain }
  selector:
    matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
  template:
    metadata:
      labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A stop waits for running asynchronous calls, for up to callGraceMs, and then for requests, for up to drainGraceMs.
      terminationGracePeriodSeconds: 4260
      # The first two pods never share a node: their volumes could bind them to it for good. Further pods may.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          minDomains: 2
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchExpressions:
              - {
                  key: statefulset.kubernetes.io/pod-name,
                  operator: In,
                  values: [data-plane-0, data-plane-1],
                }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: data-plane
          image: baton:0.13.0
          args: [data-plane, --config, /etc/baton/data-plane.json, --ephemeral]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # Requests prefer the sandboxes on this node.
            - name: BATON_HOST_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
          ports:
            - { name: caller, containerPort: 8080 }
            - { name: public-https, containerPort: 8443 }
            - { name: public-http, containerPort: 8000 }
            - { name: peer, containerPort: 8081 }
            - { name: admin, containerPort: 7400 }
          readinessProbe:
            httpGet: { path: '/readyz?joined', port: caller, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
          startupProbe:
            httpGet: { path: /healthz, port: caller, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          # It needs neither a leader nor NATS. A hung process cannot handle SIGTERM, so it gets no grace period.
          livenessProbe:
            exec: { command: [bash, /opt/baton/deploy/liveness.sh, '7400'] }
            periodSeconds: 5
            timeoutSeconds: 300
            failureThreshold: 2
            terminationGracePeriodSeconds: 1
          lifecycle:
            # Callers may still be routed to a pod for a moment after it starts terminating.
            preStop: { exec: { command: [sleep, '5'] } }
          resources:
            requests: { cpu: 250m, memory: 192Mi }
            # Below 1.75 GiB, it discards its optimized code when it is idle (docs/operate/hosts.md#sizing).
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - {
                name: config,
                mountPath: /etc/baton/data-plane.json,
                subPathExpr: $(POD_NAME).json,
                readOnly: true,
              }
            - { name: tls, mountPath: /etc/baton/tls/data-plane, readOnly: true }
            - { name: data, mountPath: /var/lib/baton }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: config
          secret: { secretName: data-plane, defaultMode: 288 } # 0440
        - name: tls
          secret: { secretName: data-plane-tls, defaultMode: 288, optional: true }
        - name: tmp
          emptyDir: { sizeLimit: 256Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
