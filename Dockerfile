# One image with all programs of Silhouette, and no shell: `docker build --tag silhouette:0.11.0 .`
# The legacy builder has to accept this file too, so it has no cache mounts.

# Where the binaries are compiled, and where they run. The base needs a C library at least as new as the builder's;
# the build checks that.
ARG BUILDER=rust:1.100-bookworm
ARG BASE=gcr.io/distroless/cc-debian13:nonroot

FROM ${BASE} AS base

FROM ${BUILDER} AS build
WORKDIR /src
COPY tools/setup.sh tools/
RUN tools/setup.sh make cc c++ libclang readelf jq

COPY . .
# Cargo's profile; `dev` compiles faster, and gives slow binaries.
ARG PROFILE=release
# Only the programs are kept, which saves gigabytes in the layer.
RUN programs=$(cat deploy/programs) && \
    cargo build --locked --profile "$PROFILE" --target-dir target --no-default-features --features silhouette-graph/cli \
        $(printf -- '--package %s ' $programs) && \
    (cd "target/$(echo "$PROFILE" | sed 's/^dev$/debug/')" && mkdir /programs && cp $programs /programs) && \
    rm -rf target

COPY --from=base / /base/
ARG BASE
# The commit, for the label and the bill of materials, and the date of the added files.
ARG REVISION=unknown
ARG SOURCE_DATE_EPOCH
RUN deploy/image/assemble.sh /programs /base /image "$BASE" "$REVISION"

# deploy/image/build.sh also uses this stage alone, for programs that were compiled outside.
FROM ${BASE} AS runtime
COPY --from=build /image/usr/ /usr/
# Docker gives a new volume the owner of the folder that it is mounted on.
COPY --from=build --chown=65532:65532 /image/data/ /var/lib/silhouette/

ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# Numeric, because Kubernetes cannot verify runAsNonRoot for a user name.
USER 65532:65532
WORKDIR /
# Clients, other members, probes and metrics.
EXPOSE 7601 7602 7603
# No entry point, so that the other programs are started by their name alone.
CMD ["silhouette-server", "--data-dir", "/var/lib/silhouette"]

# Last, because every commit changes them.
ARG BASE
ARG VERSION=0.11.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="Silhouette" \
      org.opencontainers.image.description="Private, fault-tolerant coordination and graph computation" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.base.name="${BASE}"
