# Three instances of the service "pricing", without a cluster, behind an ordinary Service.
# Replace that name with your own. Replace the image too, and then delete the ConfigMap and its volume.
#
#   kubectl create secret generic services --from-literal=secret=$(openssl rand -hex 32)
#   kubectl apply -f service.yaml
apiVersion: v1
kind: Service
metadata:
  name: pricing
  labels: { app.kubernetes.io/name: pricing }
spec:
  selector: { app.kubernetes.io/name: pricing }
  ports:
    - name: skein
      port: 7355
      targetPort: skein
---
# A drain evicts one pod at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pricing
  labels: { app.kubernetes.io/name: pricing }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: pricing }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: pricing-program
  labels: { app.kubernetes.io/name: pricing }
data:
  main.mjs: |
    import { createTransport, message } from 'skein/transport'

    const { POD_NAME, POD_IP, SERVICES_SECRET } = process.env
    const instance = await createTransport({
      nodeId: POD_NAME,
      // Routers connect to this address directly, once the Service has led them here.
      listen: `[${POD_IP}]:7355`,
      secret: SERVICES_SECRET,
      management: { listen: `[${POD_IP}]:7626` },
      setup(transport) {
        transport.handle(message('price'), ({ sku }) => ({ cents: 30 * sku.length, by: POD_NAME }))
      },
    })
    process.on('SIGTERM', () => instance.shutdown())
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: pricing
  labels: { app.kubernetes.io/name: pricing }
spec:
  replicas: 3
  strategy:
    rollingUpdate: { maxUnavailable: 0 }
  selector:
    matchLabels: { app.kubernetes.io/name: pricing }
  template:
    metadata:
      labels: { app.kubernetes.io/name: pricing }
    spec:
      automountServiceAccountToken: false
      # Covers preStop plus shutdown(), which takes at most 20 s.
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: pricing }
          # Spread each revision by itself.
          matchLabelKeys: [pod-template-hash]
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: instance
          image: skein:0.10.0
          command: [node, program/main.mjs]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: SERVICES_SECRET
              valueFrom: { secretKeyRef: { name: services, key: secret } }
          ports:
            - name: skein
              containerPort: 7355
            - name: management
              containerPort: 7626
          startupProbe:
            httpGet: { path: /health/alive, port: management }
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /health/alive, port: management }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: management }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Keep serving until the Service sends no new connection here. Requires Kubernetes 1.30.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          # No CPU limit: throttling pauses the process, which routers may mistake for a failure.
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - name: program
              mountPath: /app/program
              readOnly: true
      volumes:
        - name: program
          configMap: { name: pricing-program }
