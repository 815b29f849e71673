# One node, in an image that holds nothing but the binary and the libraries it needs. `make image` builds it.
# It takes the variables and mounts of Kafka's image: KAFKA_A_B=value sets a.b. See docs/start/containers.md.
# The target `testcontainers` adds a shell and the start scripts that the Kafka modules of Testcontainers call.
ARG BASE=debian:12-slim
FROM $BASE AS build
WORKDIR /cairn
COPY deploy/deps.sh deploy/
RUN deploy/deps.sh build
RUN apt-get update && apt-get install -y --no-install-recommends busybox ca-certificates
COPY . .
# The build context has no .git.
ARG COMMIT
# Compose files written for Kafka's image keep their data under /tmp or /var/lib/kafka/data, and call its
# commands in /opt/kafka/bin. The image's config also supplies the defaults of existing clusters, so it leaves
# the balancer off. It listens on all of the container's addresses, since a published port does not reach loopback.
RUN make install DESTDIR=/image PREFIX=/usr ${COMMIT:+COMMIT=$COMMIT} \
    && deploy/image-libraries.sh build/cairn /image \
    && sed -i -e 's/^balancer.enable=/#&/' -e '/only this machine may connect/d' \
        -e 's|^listeners=PLAINTEXT://127.0.0.1:|listeners=PLAINTEXT://:|' /image/etc/cairn/server.properties \
    && install -D -m 644 /image/etc/cairn/server.properties /image/usr/share/cairn/server.properties \
    && install -d -m 1777 /image/tmp \
    && install -d -o 1000 -g 1000 /image/var/lib/cairn /image/var/lib/cairn-marker \
        /image/var/lib/kafka /image/var/lib/kafka/data \
    && mkdir -p /image/etc/kafka/secrets /image/mnt/shared/config /image/opt/kafka \
    && ln -s /usr/bin /image/opt/kafka/bin \
    && rm -rf /image/usr/lib/systemd /image/usr/share/man /image/usr/share/bash-completion \
        /image/usr/share/zsh /image/usr/share/fish \
    && deploy/testcontainers/install.sh /shell

FROM scratch AS testcontainers
COPY --from=build /image /
COPY --from=build /shell /
ENV CAIRN_IMAGE_CONFIG=/usr/share/cairn/server.properties
USER 1000:1000
VOLUME /var/lib/cairn
EXPOSE 9092
WORKDIR /home/cairn
# A test may wait for the first successful check.
HEALTHCHECK --interval=1s --timeout=5s --start-period=60s \
    CMD ["cairn", "ready", "--self", "--server-config", "/etc/cairn/server.properties"]
# There is no entry point, since modules replace the command with `sh -c ...`.
CMD ["/etc/kafka/docker/run"]

# The last stage is the default target.
FROM scratch
COPY --from=build /image /
# While /etc/cairn/server.properties equals this copy, it only supplies defaults.
ENV CAIRN_IMAGE_CONFIG=/usr/share/cairn/server.properties
USER 1000:1000
VOLUME /var/lib/cairn
EXPOSE 9092
HEALTHCHECK --interval=5s --timeout=5s --start-period=30s \
    CMD ["cairn", "ready", "--self", "--server-config", "/etc/cairn/server.properties"]
ENTRYPOINT ["cairn"]
CMD ["server", "/etc/cairn/server.properties"]
