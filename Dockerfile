# The last stage is empty but for the program, the libraries that it is linked with and the certificates: no shell, no
# package manager. It runs as nobody and writes only to its data folder.
#
# deploy/release/build assembles the same image without a container engine, and reads the last stage from this file.
FROM rust:1.95-bookworm AS build
WORKDIR /src
COPY . .
# The context has no repository, so pass the commit that `barbless --version` prints.
ARG BARBLESS_COMMIT
RUN cargo build --release --locked -p barbless
RUN deploy/release/layer target/release/barbless /out.tar && mkdir /out && tar -xpf /out.tar -C /out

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
