/*
 * epochs_text.h - leader-epoch-checkpoint as Kafka writes it, and so that a wrong digit is noticed.
 *
 *     0        the version
 *     2        how many lines follow
 *     1 0      an epoch, and the offset at which it begins
 *     3 570
 *
 * WHY. Followers cut their logs by this list, and batches are held against it: with a wrong number good ones
 * count as damaged. Kafka takes no other kind of line here, and a checksum in a file of its own could be
 * older than the list. But it passes over blanks at the end of a line. So the last one ends with 32 of them:
 * the CRC-32C of all in front, lowest bit first, a tab for 1 and a space for 0. A list without any is
 * believed.
 */
#ifndef STORAGE_EPOCHS_TEXT_H
#define STORAGE_EPOCHS_TEXT_H

#include "common/buf.h"
#include "common/epochs.h"

void epochs_text_put(const struct epochs *epochs, struct buf *text); /* Into an empty one. */
/* Any `size` bytes will do, with a zero behind them. false: they are damaged or cut short, and `epochs` stays
 * empty. */
bool epochs_text_read(const char *text, size_t size, struct epochs *epochs);

#endif
