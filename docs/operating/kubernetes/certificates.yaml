# For cert-manager: a dedicated CA for "orders", and a certificate for its pods in the namespace "default".
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: { name: orders-self-signed }
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: orders-authority }
spec:
  isCA: true
  commonName: orders-authority
  secretName: orders-authority
  duration: 87600h
  # Keep the key, so that existing pod certificates stay valid when the CA is renewed.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { name: orders-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: { name: orders }
spec:
  ca: { secretName: orders-authority }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: orders }
spec:
  secretName: orders-tls
  # localhost is for "kubectl port-forward".
  dnsNames: ['*.orders.default.svc', localhost]
  # Each node is both a TLS server and a TLS client.
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  issuerRef: { name: orders }
