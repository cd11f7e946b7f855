# An image with Python, Silhouette's client and one worker. Build it in the top folder of a clone:
#
#   docker build --file deploy/examples/shortest-paths/Dockerfile --tag shortest-paths:1 .
#
# With `--target client`, you get the image without the worker, as a base for a program in another folder.

# Where the client is compiled, and where it runs. The base needs Python 3.15 or newer in /usr/local, and the same system as the
# builder.
ARG BUILDER=rust:1.100-bookworm
ARG BASE=python:3.15-slim-bookworm

# The source without the examples, so that editing the worker does not compile the client again.
FROM ${BUILDER} AS source
COPY . /source
RUN rm -r /source/deploy

FROM ${BASE} AS base

FROM ${BUILDER} AS wheel
# The builder's own Python is too old.
COPY --from=base /usr/local /usr/local
RUN python3 -m venv /venv
COPY --from=source /source /source
# Cargo's profile; `dev` compiles faster, and gives a slow client.
ARG PROFILE=release
RUN MATURIN_PEP517_ARGS="--profile $PROFILE" /venv/bin/pip wheel --no-deps --wheel-dir /wheel /source/python && \
    rm -rf /source/target

FROM base AS client
COPY --from=wheel /wheel /wheel
RUN python3 -m venv /venv && /venv/bin/pip install --no-cache-dir /wheel/*.whl
ENV PATH=/venv/bin:$PATH
# Numeric, because Kubernetes cannot verify runAsNonRoot for a user name.
USER 65532:65532

FROM client
COPY deploy/examples/shortest-paths/shortest_paths.py /
ENTRYPOINT ["python3", "/shortest_paths.py"]
