# Builds an image with the `skein` command from this repository:
#
#   docker build --file docs/operating/kubernetes/Dockerfile --tag skein:0.10.0 .
#
# For your own service, replace `npm pack` and `npm install` with your `npm ci`, and set ENTRYPOINT to
# ["node", "service.mjs"].

FROM node:22-bookworm AS build
WORKDIR /source
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts
COPY . .
# Fail the build if the native addon cannot be compiled.
ENV SKEIN_REQUIRE_NATIVE=1
RUN npm pack --pack-destination /tmp
WORKDIR /app
# The management server needs prom-client for /metrics.
RUN npm install --ignore-scripts --omit=dev --no-audit --no-fund /tmp/skein-*.tgz prom-client@15.1.3

FROM node:22-bookworm-slim
ENV NODE_ENV=production PATH=/app/node_modules/.bin:$PATH
COPY --from=build /app /app
WORKDIR /app
# A named volume that is mounted here inherits this owner.
RUN install -d -o 1000 -g 1000 /data
# A numeric ID lets Kubernetes verify runAsNonRoot.
USER 1000:1000
# Exec form, because a shell would not forward SIGTERM. No init process is needed: `skein agent` handles
# signals, and starts no child processes.
ENTRYPOINT ["skein"]
CMD ["--help"]
