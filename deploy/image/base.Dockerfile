# An equivalent of Google's distroless cc image that needs no registry. base.sh unpacks the system's packages into the context.
FROM scratch
COPY root/ /
COPY --chown=65532:65532 home/ /home/nonroot/
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt
USER 65532:65532
WORKDIR /home/nonroot
