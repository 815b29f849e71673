# Cairn: `make help` lists the targets.
MODE ?= release
B := build/$(MODE)
CC := gcc
# Compiles the schema compiler, which runs during the build. Set it when CC is a cross compiler.
BUILD_CC = $(CC)

# broker/build_time.mk lowers LEVEL off the data path. -g1 gives stack traces their lines; EXTRA=-g adds variables.
LEVEL := O2
CFLAGS_release = -$(LEVEL) -g1 -D_FORTIFY_SOURCE=2
CFLAGS_debug := -O0 -g -DCHECK_SLOW
CFLAGS_asan := -Og -g -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer
CFLAGS_tsan := -Og -g -fsanitize=thread
CFLAGS_cov := -O0 -g --coverage
CFLAGS_fuzz := -O1 -g -fsanitize=address,undefined,fuzzer-no-link -fno-sanitize-recover=all
# Without PIE, a process does not have to relocate the sanitizers' tables each time it starts.
LDFLAGS_asan := -fsanitize=address,undefined -no-pie
LDFLAGS_tsan := -fsanitize=thread
LDFLAGS_cov := --coverage
LDFLAGS_fuzz := -fsanitize=address,undefined,fuzzer
ifeq ($(MODE),fuzz)
CC := clang
endif

# WERROR=1 makes warnings errors. It is off by default, so that a newer compiler's warnings stop no user's build.
WARNINGS := -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wno-sign-conversion -Wstrict-prototypes \
	$(if $(filter 1,$(WERROR)),-Werror)
# C23, by the name that Debian 12's compilers know too: the README's commands and the packages build with those.
STANDARD := -std=gnu2x
# char is unsigned on arm64 by default; the tests run with a signed one.
CFLAGS = $(STANDARD) -fsigned-char -fno-strict-aliasing -fstack-protector-strong -pthread $(WARNINGS) $(CFLAGS_$(MODE)) $(EXTRA)
CPPFLAGS := -I. -I$(B)/gen -MMD -MP
LDFLAGS := -pthread -Wl,-z,relro,-z,now $(LDFLAGS_$(MODE))
comma := ,
# Not every distribution has the two static libraries below; without them the shared ones are linked.
has_static = $(filter /%,$(shell $(CC) -print-file-name=lib$(1).a 2>/dev/null))
# Snappy is C++, whose run-time library would take more of a node's memory than all topics of a small cluster.
SNAPPY := $(if $(and $(filter release debug,$(MODE)),$(call has_static,snappy),$(call has_static,stdc++)),\
	-Wl$(comma)-Bstatic -lsnappy -lstdc++ -Wl$(comma)-Bdynamic -static-libgcc,-lsnappy)
# Only commands, OAuth and S3 credentials need JSON. Linked statically, its pages stay on disk in a node.
JANSSON := $(if $(call has_static,jansson),-l:libjansson.a,-ljansson)
# Packed relocations take 250 KB less of the binary and of a node's memory. They need glibc 2.36 and binutils 2.38.
PACK_RELOCS = $(shell flag=-Wl,-z,pack-relative-relocs; grep -qs GLIBC_ABI_DT_RELR "$$($(CC) -print-file-name=libc.so.6)" && \
	$(CC) -shared -Wl,--fatal-warnings $$flag -o $(B)/probe.so -xc /dev/null 2>/dev/null && echo $$flag; rm -f $(B)/probe.so)
LIBS := -levent_extra -levent_core -lssl -lcrypto -lprotobuf-c -llz4 -lzstd -lz $(SNAPPY) -lisal -lpcre2-8 $(JANSSON)

.DEFAULT_GOAL := all
include broker/sources.mk
# Linked only into the self-contained binary of `make dist`.
STATIC_ONLY := $(wildcard broker/shell/static_*.c)
OUTER := $(filter-out $(STATIC_ONLY),$(OUTER))
CLIENT := $(filter-out $(STATIC_ONLY),$(CLIENT))
GENERATED := $(B)/gen/messages.c $(B)/gen/console_table.c $(patsubst proto/%.proto,$(B)/gen/%.pb-c.c,$(wildcard proto/*.proto))
CORE_O := $(CORE:%.c=$(B)/%.o) $(GENERATED:%.c=%.o)
OUTER_O := $(OUTER:%.c=$(B)/%.o)
# A server that is killed has to say first which lines it has run.
ifeq ($(MODE),cov)
OUTER_O += $(B)/tests/support/cov_end.o
$(B)/cairn: LDFLAGS += -Wl,--wrap=_exit
endif

# Under a sanitizer -O1 compiles half as fast as -Og. It pays only in the code where tests spend their time.
ifneq ($(filter asan tsan,$(MODE)),)
$(foreach dir,common protocol storage tests/sim,$(B)/$(dir)/%.o): CFLAGS += -O1
endif

include broker/build_time.mk

# Without this, make tries its built-in rules on each of a thousand .d files.
.SUFFIXES:
.DELETE_ON_ERROR:
.PHONY: all
all: build/cairn ## Build build/MODE/cairn (MODE=release, debug, asan, tsan, cov or fuzz; CC=gcc; WERROR=1 makes warnings errors)

build/cairn: $(B)/cairn
	@ln -sfn $(MODE)/cairn $@

$(B)/cairn: $(OUTER_O) $(B)/libcairn.a
	$(CC) $(LDFLAGS) $(PACK_RELOCS) -o $@ $^ $(LIBS)

$(B)/libcairn.a: $(CORE_O)
	@rm -f $@
	@$(AR) rcs $@ $^

# Runs before anything is compiled, once for each build directory.
$(B)/checked:
	@CC="$(CC)" AR="$(AR)" deploy/check-deps.sh
	@mkdir -p $(@D) && touch $@

$(B)/schemac: protocol/gen/schemac.c | $(B)/checked
	$(BUILD_CC) -O1 -Wall -Wextra $(if $(findstring clang,$(BUILD_CC)),,-Wno-format-truncation) -o $@ $<

$(B)/gen/messages.c: $(B)/schemac $(wildcard protocol/schema/*.schema)
	@mkdir -p $(@D)
	$(B)/schemac $(@D) protocol/schema/*.schema

# Without this rule, make reads the header's time before it is generated again, and keeps stale objects.
$(B)/gen/messages.h: $(B)/gen/messages.c ;

$(B)/gen/%.pb-c.c: proto/%.proto | $(B)/checked
	@mkdir -p $(@D)
	protoc-c --c_out=$(@D) --proto_path=proto $<

# deploy/progress.sh counts these lines.
COUNT_FILE = $(if $(PROGRESS_LINE),@echo $(PROGRESS_LINE))

$(B)/gen/%.o: $(B)/gen/%.c
	$(CC) $(CPPFLAGS) $(CFLAGS) -c -o $@ $<
	$(COUNT_FILE)

$(B)/%.o: %.c | $(GENERATED)
	@mkdir -p $(@D)
	$(CC) $(CPPFLAGS) $(CFLAGS) $(USE_PRECOMPILED) -c -o $@ $<
	$(COUNT_FILE)

-include $(CORE_O:.o=.d) $(OUTER_O:.o=.d)

# ---- trying it out ----

PORT ?= 9092

.PHONY: deps cluster stop
deps: ## Install the missing Debian packages for building and testing
	@deploy/deps.sh

cluster: ## Start a three-broker cluster on this machine (PORT=9092) and print how to connect
	@deploy/deps.sh build
	@deploy/progress.sh $(MAKE) all
	@build/cairn dev --detach --dir build/cluster --port $(PORT)
	@echo "Stop it:         make stop"

stop: ## Stop the cluster that `make cluster` started
	@build/cairn dev --stop --dir build/cluster

# ---- running it for real ----

PREFIX ?= /usr/local
SYSCONFDIR ?= /etc
INSTALL_SH = DESTDIR="$(DESTDIR)" PREFIX="$(PREFIX)" SYSCONFDIR="$(SYSCONFDIR)" deploy/install.sh

.PHONY: install uninstall
install: ## Install the binary, the kafka-* commands, the man page, completions, a systemd unit and a config (PREFIX=/usr/local SYSCONFDIR=/etc DESTDIR=)
	@deploy/progress.sh $(MAKE) all
	@mkdir -p $(B)/stripped && install -s $(B)/cairn $(B)/stripped/cairn
	@BINARY=$(B)/stripped/cairn $(INSTALL_SH)

uninstall: ## Remove what `make install` installed; keeps the data and an edited config
	@$(INSTALL_SH) --uninstall

include deploy/dist/dist.mk

.PHONY: image compose-test fresh
image: ## Build the Docker image `cairn`
	@deploy/image.sh

compose-test: ## Start the compose file, kill a container under load and count lost records
	@deploy/compose-test.sh

fresh: ## Run the README's first commands in a bare Debian 12 root (needs root)
	@PORT=$(PORT) deploy/fresh.sh

# ---- tests ----

include tests/build.mk

.PHONY: clean help
clean: ## Remove the build directory
	rm -rf build

help: ## List these targets
	@grep -hE '^[a-z0-9_.-]+:.*##' $(filter %akefile %.mk,$(MAKEFILE_LIST)) | sed 's/:.*## /\t/' | sort | expand -t 23
