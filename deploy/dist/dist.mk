# `make dist`: the release files. Included by the Makefile at the top level; docs/start/install.md describes the results.
#
# The self-contained binary has the same objects as build/release/cairn. Only the link differs: all libraries but
# glibc are static, and broker/shell/static_*.c replace the functions in WRAPPED. Both binaries load the system's
# libcurl, expat and MIT Kerberos on demand. This one exports no symbols, so that they keep to the system's OpenSSL.

NATIVE_ARCH = $(subst x86_64,amd64,$(subst aarch64,arm64,$(shell uname -m)))
DIST_ARCH = $(or $(subst x86_64,amd64,$(subst aarch64,arm64,$(ARCH))),$(NATIVE_ARCH))
CROSS = $(filter-out $(NATIVE_ARCH),$(DIST_ARCH))
DIST_B = $(if $(CROSS),build/$(CROSS),$(B))
TOOL_PREFIX = $(if $(CROSS),aarch64-linux-gnu-)
LIBRARIES = build/libraries/$(DIST_ARCH)
CROSS_FLAGS = B=$(DIST_B) AR=$(TOOL_PREFIX)ar BUILD_CC=gcc \
	CC="$(TOOL_PREFIX)gcc -isystem $(LIBRARIES)/usr/include -isystem $(LIBRARIES)/usr/include/aarch64-linux-gnu"

WRAPPED := arc4random arc4random_buf _dl_find_object OSSL_PROVIDER_try_load SSL_CTX_set_default_verify_paths
STATIC_LIBS := event_extra event_core ssl crypto protobuf-c lz4 zstd z snappy stdc++ isal pcre2-8 jansson
STATIC_O := $(STATIC_ONLY:%.c=$(B)/%.o)
-include $(STATIC_O:.o=.d)

# Always linked again: the libraries may have had a security update.
.PHONY: dist $(B)/cairn-static
$(B)/cairn-static: $(OUTER_O) $(STATIC_O) $(B)/libcairn.a
	$(CC) $(LDFLAGS) $(WRAPPED:%=-Wl,--wrap=%) -Wl,-z,noexecstack -o $@ $^ -L$(LIBRARIES)/lib \
		$(STATIC_LIBS:%=-l:lib%.a) -static-libgcc

dist: ## Build the tarball, the .deb, the .rpm and checksums in build/dist (ARCH=arm64: cross-build that tarball)
	@[ $(MODE) = release ] || { echo "make dist needs MODE=release." >&2; exit 1; }
	@case "$(CROSS)" in '' | arm64) ;; *) echo "Cannot build for ARCH=$(ARCH): only arm64 can be cross-built." >&2; exit 1 ;; esac
	@deploy/deps.sh dist$(CROSS:%=-%)
	@deploy/dist/libraries.sh $(DIST_ARCH) $(LIBRARIES)
	@deploy/progress.sh $(MAKE) $(if $(CROSS),$(CROSS_FLAGS),all) $(DIST_B)/cairn-static
	@TOOL_PREFIX=$(TOOL_PREFIX) deploy/dist/pack.sh $(DIST_ARCH) $(DIST_B) $(LIBRARIES)
