# docker build -f packaging/Dockerfile -t kraftig .
FROM rust:1.100-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends busybox-static ca-certificates musl-tools netcat-openbsd python3
COPY . /src
# The context has no .git. For a commit in --version: --build-arg KRAFTIG_COMMIT=$(git rev-parse --short=8 HEAD)
ARG KRAFTIG_COMMIT
RUN /src/packaging/rootfs /rootfs

# Every file comes from packaging/rootfs, so that tests can run the image without Docker.
FROM scratch
COPY --from=build /rootfs /
ENV PATH=/opt/kafka/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
EXPOSE 9092
# There is no entry point: as with apache/kafka, the command can be any program, such as /bin/bash.
CMD ["/etc/kafka/docker/run"]
