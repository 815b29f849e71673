/*
 * figures.h - numbers that a client sent of itself, as OpenTelemetry's protobuf (KIP-714).
 *
 * NAMES are made fit for Prometheus the way OpenTelemetry's exporters do it: org.apache.kafka.consumer.x.y
 * becomes org_apache_kafka_consumer_x_y, and what only grows ends with _total. Whatever does not begin with
 * org_apache_kafka_ is put behind client_, so that no client can speak for the broker.
 *
 * BOUNDS. Any client may send this. The payload has a limit packed and unpacked, reading it takes memory in
 * proportion to its size, and what is kept has the room that the caller gives.
 */
#ifndef BROKER_TELEMETRY_FIGURES_H
#define BROKER_TELEMETRY_FIGURES_H

#include "common/compress.h"

struct figures {
    struct buf packed; /* See figure_next(). */
    int32_t count;
    int32_t left_out; /* For want of room, or since their names are monstrous. */
};

struct client_figure {
    const char *name;
    double value; /* Finite. */
    bool counter; /* It only grows, until the client starts anew. */
    int labels;
    const char *label; /* For figure_label(). */
};

/*
 * Reads a payload into `figures`, which is empty, each figure once. ERR_CORRUPT: it is none. ERR_LIMIT: it
 * unfolds to more than `unpacked_max` bytes, or to far more memory than any client's.
 */
NODISCARD enum err figures_read(enum codec codec, struct bytes payload, size_t unpacked_max, size_t room,
                                struct figures *figures);
void figures_free(struct figures *figures);

/* Steps through them: size_t at = 0; while (figure_next(&figures, &at, &figure)) ... */
bool figure_next(const struct figures *figures, size_t *at, struct client_figure *figure);
/* Takes off the next label, of figure->labels. */
void figure_label(struct client_figure *figure, const char **name, const char **value);

#endif
