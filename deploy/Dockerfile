# One node, in an image that holds nothing but the binary and the libraries it needs. `make image` builds it.
# It takes the variables and mounts of Kafka's image: KAFKA_A_B=value sets a.b. See docs/containers.md.
ARG BASE=debian:12-slim
FROM $BASE AS build
WORKDIR /cairn
COPY deploy/deps.sh deploy/
RUN deploy/deps.sh build
COPY . .
# OpenSSL loads legacy.so for PKCS#12 stores that Java 8 wrote. Compose files written for Kafka's image keep
# their data under /tmp or /var/lib/kafka/data, and call its commands in /opt/kafka/bin.
RUN make install DESTDIR=/image PREFIX=/usr \
    && ldd build/cairn | grep -o '/[^ ]*' | xargs cp --parents --dereference --target-directory=/image \
    && cp --parents /usr/lib/*/ossl-modules/legacy.so /image \
    && install -D -m 644 deploy/server.properties /image/usr/share/cairn/server.properties \
    && install -d -m 1777 /image/tmp \
    && install -d -o 1000 -g 1000 /image/var/lib/cairn /image/var/lib/kafka /image/var/lib/kafka/data \
    && mkdir -p /image/etc/kafka/secrets /image/mnt/shared/config /image/opt/kafka \
    && ln -s /usr/bin /image/opt/kafka/bin \
    && rm -r /image/usr/lib/systemd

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
