# The last stage is empty but for the static program, its license notices and the CA certificates: no shell, no
# package manager. It runs as nobody and writes only to its data folder.
#
# deploy/release/build assembles the same image without a container engine, and reads the last stage from this file.
FROM rust:1.100-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends jq
WORKDIR /src
COPY . .
# The context has no repository, so pass the commit that `barbless --version` prints.
ARG BARBLESS_COMMIT
RUN deploy/release/compile
RUN deploy/release/notices >/out.txt && deploy/release/layer target/release/barbless /out.txt /out.tar \
    && mkdir /out && tar -xpf /out.tar -C /out

FROM scratch
COPY --from=build /out /
USER 65532:65532
LABEL org.opencontainers.image.title="barbless" \
      org.opencontainers.image.description="Runs the hooks of Kubernetes packages in a WebAssembly sandbox" \
      org.opencontainers.image.licenses="Apache-2.0"
EXPOSE 8080 10250
ENV BARBLESS_DATA_DIR=/data
VOLUME /data
ENTRYPOINT ["/usr/local/bin/barbless"]
