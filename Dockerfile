# One image for all programs of Silhouette. There is no shell in it.
#
# `make image` builds it: the context is not the checkout, but the folder that image/build.sh fills with programs that
# were built outside, so that nothing here runs or needs a network. The legacy builder and BuildKit both take it.

# What has the C library that the programs are linked with, and nothing else: image/base.sh chooses it.
ARG BASE=gcr.io/distroless/cc-debian12:nonroot
FROM ${BASE}

COPY silhouette-server silhouette-operator silhouettectl silhouette-graph /usr/local/bin/
COPY LICENSE /usr/share/doc/silhouette/copyright
COPY silhouette.cdx.json /usr/share/sbom/
# A volume that is mounted here for the first time is the user's whom the server runs as.
COPY --chown=65532:65532 data/ /var/lib/silhouette/

ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# Numeric, because Kubernetes cannot verify runAsNonRoot for a user name.
USER 65532:65532
WORKDIR /
# Clients, other members, probes and metrics.
EXPOSE 7601 7602 7603
# No entry point, so that the other programs are started by their name alone.
CMD ["silhouette-server", "--data-dir", "/var/lib/silhouette"]

# Last, as every commit changes them.
ARG BASE
ARG VERSION
ARG REVISION
# BuildKit dates the image by it.
ARG SOURCE_DATE_EPOCH
LABEL org.opencontainers.image.title="Silhouette" \
      org.opencontainers.image.description="Private, fault-tolerant coordination and graph computation" \
      org.opencontainers.image.url="https://silhouette.dev" \
      org.opencontainers.image.source="https://silhouette.dev/source" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.base.name="${BASE}"
