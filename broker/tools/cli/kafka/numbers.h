/*
 * numbers.h - numbers as Java prints them.
 */
#ifndef BROKER_CLI_KAFKA_NUMBERS_H
#define BROKER_CLI_KAFKA_NUMBERS_H

enum { JAVA_DOUBLE = 32 };

/* "1.0", "0.5", "1.024E7": as few digits as tell it from its neighbours. */
const char *java_double(double value, char text[JAVA_DOUBLE]);
const char *java_float(float value, char text[JAVA_DOUBLE]);

#endif
