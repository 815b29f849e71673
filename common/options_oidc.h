/* options_oidc.h - a further table of broker configs, which config.c reads after the others. */
#ifndef COMMON_OPTIONS_OIDC_H
#define COMMON_OPTIONS_OIDC_H

#include "common/config.h"

extern const struct option oidc_options[];
extern const size_t oidc_option_count;

#endif
