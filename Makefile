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

.PHONY: drill
drill: ## Inject faults into clusters under load and count lost records (TIMES=3 W=kill,cut; W=help lists the faults; W=attack: hostile clients; W=soak SECONDS=3600: soak test; W=line: plain TCP with packet loss; W=hangs: failover times and false elections; W=operator SEED= SECONDS=: operating procedures with kills; W=ordinary SEED= SECONDS=: reboots, downtime and clock steps, with no operator; W=power CUTS= FS=: power cuts on loop devices)
	@deploy/deps.sh drill
	@deploy/progress.sh $(MAKE) all
	@/usr/bin/python3 tests/drill/$(or $(filter attack soak line hangs,$(W)),$(addsuffix _,$(filter operator ordinary power,$(W)))drill).py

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

# Functions in whose place tests/sim/heap.c stands; a sanitizer needs its own.
SIM_HEAP := $(if $(filter asan tsan fuzz,$(MODE)),,malloc calloc realloc free \
	ZSTD_createDStream ZSTD_freeDStream ZSTD_compress)
SIM_O := $(patsubst %.c,$(B)/%.o,$(filter-out $(if $(SIM_HEAP),,%/heap.c),$(wildcard tests/sim/*.c tests/sim/*/*.c)))
SIM_LINK := $(CC) $(LDFLAGS) $(SIM_HEAP:%=-Wl,--wrap=%) -Wl,--wrap=turns_go_on -Wl,--wrap=partition_close_log \
	-Wl,--wrap=peer_call -Wl,--wrap=partition_retain -Wl,--wrap=mirrored_cut -Wl,--wrap=partition_write \
	-Wl,--wrap=local_call -Wl,--wrap=local_calls_deliver -Wl,--wrap=image_is_large -Wl,--wrap=image_snapshot_is_large \
	$(patsubst %,-Wl$(comma)--wrap=%,plog_cut_end plog_restart plog_open plog_save plog_flush_now segment_begin plog_resume \
		plog_learn_producers plog_set_promotion state_writer_lower_now topic_setting_int)
SEED ?= 1
SECONDS ?= 60

$(B)/sim: $(SIM_O) $(B)/libcairn.a
	$(SIM_LINK) -o $@ $^ $(LIBS)

include tests/sim/marks.mk

.PHONY: sim swarm faults bugs hashes
sim: ## Simulate a cluster from a seed (SEED=1); V=-v prints every event
	@deploy/progress.sh $(MAKE) $(B)/sim
	@$(B)/sim $(SEED) $(V)

bugs: ## Inject known bugs one at a time and check that the simulator finds each (BUGS="BUG_ACK_TOO_EARLY")
	@deploy/progress.sh $(MAKE) $(B)/sim
	@CC="$(CC) $(CPPFLAGS) $(CFLAGS)" LINK="$(SIM_LINK) $(SIM_O)" LIBS="$(LIBS)" tests/sim/bugs.sh $(B) $(BUGS)

COMPILERS := clang-O2 clang-O0 gcc-O0
hashes: ## Check that simulations are identical with gcc and clang, with and without optimization (COUNT=50)
	@deploy/deps.sh gates
	@deploy/progress.sh $(MAKE) $(B)/sim
	@for one in $(COMPILERS); do deploy/progress.sh $(MAKE) B=build/$$one CC=$${one%-*} \
		CFLAGS_$(MODE)=-$${one#*-} build/$$one/sim || exit; done
	@tests/sim/hashes.sh $(or $(COUNT),50) $(B)/sim $(COMPILERS:%=build/%/sim)

swarm: ## Simulate clusters from random seeds on every core (SECONDS=60), or from the first seeds (COUNT=500)
	$(if $(filter command line,$(origin SEED)),$(error A swarm does not use SEED: run make sim SEED=$(SEED), or give FROM and COUNT))
	@deploy/progress.sh $(MAKE) $(B)/swarm
	@$(B)/swarm $(if $(COUNT),--first $(COUNT),--swarm $(SECONDS))

faults: ## Inject disk errors into short scenarios, at COUNT=20 operations of each (0: at every operation)
	@deploy/progress.sh $(MAKE) $(B)/sim
	@$(B)/sim --scenarios $(or $(COUNT),20)

# FILES="tests/unit/replica/isr_test.c" compiles and links only those tests.
UNIT_C := $(or $(filter %_test.c,$(FILES)),$(wildcard tests/unit/*/*_test.c)) \
	$(filter-out %_test.c,$(wildcard tests/unit/*.c tests/unit/*/*.c))
# Of the commands, this one can be tested alone.
UNIT_O := $(patsubst %.c,$(B)/%.o,$(filter-out $(STATIC_ONLY),$(UNIT_C) $(wildcard broker/shell/*.c broker/shell/store/*.c broker/server/*.c)) \
	tests/sim/disk.c tests/sim/disk_cache.c tests/bench/lab.c tests/bench/lab_loops.c tests/bench/lab_http.c broker/cli/kafka/json.c broker/cli/text_file.c \
	broker/cli/lines.c tests/sim/input.c tests/sim/features.c)

# The code of a test runs once, so optimising it takes longer than it saves.
build/release/tests/unit/%_test.o: CFLAGS += -Og

# Functions of the core that tests/unit/group/group_world.c plays itself, or listens to.
PLAYED := coordinator_writable coordinator_write coordinator_reply coordinator_reply_all coordinator_wait \
	request_reply pattern_matches_in $(if $(filter %/txn_api_test.c,$(UNIT_C)),create_missing_topics)

# This file changes with the list of tests, so that a program with only some of them is linked again.
.PHONY: unit-files
$(B)/unit.files: unit-files | $(B)/checked
	@echo $(UNIT_C) | cmp -s - $@ || echo $(UNIT_C) >$@

$(B)/unit: $(UNIT_O) $(B)/libcairn.a $(B)/unit.files
	$(CC) $(LDFLAGS) $(PLAYED:%=-Wl,--wrap=%) -o $@ $(filter-out %.files,$^) $(LIBS) -lcriterion

# With MODE=fuzz clang's libFuzzer brings a main() that looks for new inputs; otherwise ours replays the known ones.
FUZZ_C := $(filter-out $(if $(filter fuzz,$(MODE)),%/replay.c),$(wildcard tests/fuzz/*.c))
FUZZ_O := $(patsubst %.c,$(B)/%.o,$(FUZZ_C) tests/unit/disk.c tests/unit/registry/registry_driver.c tests/sim/disk.c tests/sim/disk_cache.c tests/bench/lab.c tests/bench/lab_loops.c \
	$(addprefix broker/shell/,keystore.c keystore_jks.c keystore_pem.c http_parser.c) tests/bench/lab_http.c \
	$(addprefix broker/shell/,curl.c file_cache.c file_modes.c url.c) \
	$(addprefix broker/shell/store/,azure_page.c azure_settings.c s3_profile.c s3_settings.c s3_xml.c) \
	broker/cli/lines.c broker/cli/json_line.c broker/cli/throttle_list.c tests/unit/table/file_reader.c \
	$(addprefix broker/cli/migrate/export_,configs.c snapshot.c state.c) \
	$(addprefix broker/cli/migrate/import_,batches.c log.c records.c review.c) \
	broker/shell/tls_name.c broker/cli/text_file.c $(addprefix broker/cli/kafka/,json.c dump.c dump_index.c system_records.c))

# To note each comparison in their loops would take much of a target's time, and lead nowhere.
$(patsubst %,build/fuzz/%.o,common/guess common/map common/timers common/arena common/buf common/mem \
	tests/bench/lab tests/sim/disk tests/sim/disk_cache): CFLAGS += -fno-sanitize-coverage=trace-cmp

$(B)/fuzz: $(FUZZ_O) $(B)/libcairn.a
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)

.PHONY: fuzz
fuzz: ## Fuzz a parser (T=message SECONDS=60 KEEP=1; T=all: each in turn); without T, list the targets
	@deploy/deps.sh fuzz
	@deploy/progress.sh $(MAKE) MODE=fuzz build/fuzz/fuzz
	@KEEP=$(KEEP) tests/fuzz/run.sh build/fuzz $(SECONDS) $(T)

SUITES_OF_FILES = $(strip $(if $(filter %.c,$(FILES)),unit) $(if $(filter-out %.c,$(FILES)),integration))
TESTED = $(or $(SUITES),$(SUITES_OF_FILES),unit fuzz sim faults integration)
TESTED_PROGRAMS = $(filter unit fuzz sim,$(TESTED:faults=sim)) $(if $(filter-out unit fuzz sim faults,$(TESTED)),cairn)

.PHONY: test unit tests-built
test: ## Install missing packages, build, and run the quick tests; or whole SUITES="unit fuzz sim faults integration", or whole FILES="..."
	@deploy/deps.sh
	@deploy/progress.sh $(MAKE) $(sort $(TESTED_PROGRAMS:%=$(B)/%))
	@PART=$(or $(PART),$(if $(SUITES)$(FILES),all,quick)) FILES="$(filter-out %.c,$(FILES))" tests/run.sh $(MODE) $(TESTED)

unit: ## Run one unit test (T=SUITE/NAME) or the tests of one unit suite (T=SUITE)
	@UNIT_TEST='$(if $(findstring /,$(T)),$(T),$(or $(T),*)/*)' $(MAKE) --no-print-directory test SUITES=unit

.PHONY: test-long test-release test-s3
test-long: ## Run all checks of .ci/run in full
	@LONG=1 .ci/run

# One unit test as a program of its own, which tests/s3 runs on each store.
$(B)/store_contract: $(B)/tests/unit/tier/store_contract_test.o $(filter $(B)/broker/shell/%,$(UNIT_O)) $(B)/libcairn.a
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS) -lcriterion

test-s3: ## Test the stores against SeaweedFS and Azurite behind a faulty proxy (needs micromamba and 10 GB of disk; MEGABYTES=2048)
	@deploy/deps.sh stores
	@deploy/progress.sh $(MAKE) all $(B)/store_contract build/interop/classes/done \
		build/interop/tables/python/done build/interop/tables/azure/done $(if $(LONG),build/interop/tables/long/done)
	@CAIRN=build/cairn STORE_CONTRACT=$(B)/store_contract /usr/bin/python3 -m pytest -p no:cacheprovider -q -s -rs --tb=short tests/s3

test-release: ## Test the packages, the image, the chart, the alert rules and the client examples (needs root; FILES="..." selects files)
	@deploy/deps.sh
	@deploy/progress.sh $(MAKE) all
	@CAIRN=build/cairn /usr/bin/python3 -m pytest -p no:cacheprovider -q --tb=short $(or $(FILES),tests/release)

SCHEMATHESIS := build/schemathesis/bin/st
$(SCHEMATHESIS): tests/schemathesis/requirements.txt
	rm -rf build/schemathesis
	/usr/bin/python3 -m pip install -q --root-user-action=ignore --target build/schemathesis -r $<

.PHONY: schemathesis
schemathesis: ## Send generated requests to every route of the HTTP API and check the responses (SECONDS=600)
	@deploy/deps.sh lint
	@deploy/progress.sh $(MAKE) $(if $(CAIRN),,build/release/cairn) $(SCHEMATHESIS)
	@/usr/bin/python3 -B tests/schemathesis/run.py build/schemathesis $(if $(filter file,$(origin SECONDS)),600,$(SECONDS))

tests-built: $(B)/cairn $(B)/unit $(B)/fuzz $(B)/sim

build/release/load: tests/bench/load.c
	@mkdir -p $(@D)
	gcc -O2 -Wall -Wextra $(filter -Werror,$(WARNINGS)) -o $@ $< -pthread -lrdkafka

build/release/generator: $(wildcard tests/bench/generator*.[ch])
	@mkdir -p $(@D)
	$(CC) $(STANDARD) -O2 $(WARNINGS) -I. -o $@ $(filter %.c,$^) -lssl -lcrypto -lisal

build/release/slow_syncs.so: tests/support/slow_syncs.c
	@mkdir -p $(@D)
	$(CC) -O2 $(WARNINGS) -shared -fPIC -o $@ $<

build/release/baseline: build/release/tests/bench/baseline.o
	$(CC) $(LDFLAGS) -o $@ $^

BENCH_CLIENTS_O := $(patsubst %.c,build/release/%.o,$(wildcard tests/bench/clients*.c tests/bench/generator_*.c))
build/release/clients: $(BENCH_CLIENTS_O) $(filter $(addprefix build/release/,common/% protocol/% gen/messages.o),$(CORE_O))
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS) -lrdkafka

-include $(BENCH_CLIENTS_O:.o=.d) build/release/tests/bench/baseline.d

build/bench/classes/App.class: tests/bench/App.java build/interop/jars/done
	javac -Xlint:all -proc:none -Werror -d $(@D) -cp 'build/interop/jars/*' $<

CROWD_O := $(CLIENT:%.c=build/release/%.o)
build/release/crowd: build/release/tests/bench/crowd.o $(CROWD_O) build/release/libcairn.a
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)

build/release/planning: build/release/tests/bench/planning.o build/release/libcairn.a
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)

-include build/release/tests/bench/planning.d

INSTRUCTIONS_O := $(patsubst %,build/release/tests/%.o,bench/instructions bench/lab bench/lab_disks bench/lab_loops sim/disk sim/disk_cache)
build/release/instructions: $(INSTRUCTIONS_O) build/release/libcairn.a
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)

LARGE_O := $(patsubst %.c,build/release/%.o,$(wildcard tests/bench/large*.c))
build/release/large: $(LARGE_O) $(filter-out %/instructions.o,$(INSTRUCTIONS_O)) build/release/libcairn.a
	$(CC) $(LDFLAGS) -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=free -o $@ $^ $(LIBS)

-include $(LARGE_O:.o=.d)

.PHONY: instructions
instructions: ## Count CPU instructions per request type and compare with the baseline (KEEP=1 updates the baseline)
	@deploy/deps.sh gates
	@deploy/progress.sh $(MAKE) build/release/instructions
	@/usr/bin/python3 tests/bench/instructions.py build/release/instructions

.PHONY: build-time
build-time: ## Build this tree and a commit from nothing, side by side, and compare their CPU time (BASE=c1f2a86b)
	@deploy/deps.sh build
	@python3 -B tests/bench/build_time.py $(BASE)

BENCH_TOOLS_apps := build/release/clients build/bench/classes/App.class
BENCH_TOOLS_latency := build/release/clients build/release/baseline
BENCH_TOOLS_append := build/release/generator build/release/baseline
BENCH_TOOLS_durable := $(addprefix build/release/,generator load clients slow_syncs.so) $(if $(filter none,$(PEER)),,build/interop/jars/done)
BENCH_TOOLS_backup := build/release/load
BENCH_TOOLS_undelete := build/release/load
BENCH_TOOLS_tables := build/release/load
BENCH_TOOLS_queues := build/interop/classes/done build/interop/franz/done build/interop/python/done
BENCH_TOOLS_heal := build/release/load build/release/planning
BENCH_TOOLS_large := build/release/large
BENCH_TOOLS = $(if $(filter scaling threads shards,$(W)),build/release/generator,\
	build/release/load build/release/crowd $(if $(filter none limits registry,$(PEER) $(W)),,build/interop/jars/done))

.PHONY: bench
bench: ## Benchmark Cairn and Apache Kafka side by side (W=P1,L1 PAIRS=3 PEER=none), or print one table (W=durable, scaling, apps, latency, append, heal, tail, large, backup, undelete, tables or queues; ROWS=help)
	@deploy/deps.sh bench
	@deploy/progress.sh $(MAKE) $(if $(CAIRN),,build/release/cairn) $(or $(BENCH_TOOLS_$(W)),$(BENCH_TOOLS))
	@/usr/bin/python3 tests/bench/bench.py

include tests/interop/build.mk
include tests/console/build.mk
include tests/sim/mutants.mk

.PHONY: cov
cov: ## Measure line coverage and check the minimum for parsers (SUITES="unit integration")
	@find build/cov -name '*.gcda' -delete 2>/dev/null || true
	@deploy/progress.sh $(MAKE) MODE=cov tests-built
	@tests/run.sh cov $(or $(SUITES),unit integration)
	@tests/cov.py build/cov

-include $(CORE_O:.o=.d) $(OUTER_O:.o=.d) $(UNIT_O:.o=.d) $(SIM_O:.o=.d) $(FUZZ_O:.o=.d) $(INSTRUCTIONS_O:.o=.d) build/release/tests/bench/crowd.d

# ---- gates: quick checks of what no test sees ----

SOURCES ?= $(shell find broker common protocol raft storage tests -name '*.[ch]')
HEADERS ?= $(filter %.h,$(SOURCES))
FORMAT = $(or $(shell command -v clang-format-14),clang-format)

.PHONY: gates tidy purity headers clang format format-check
gates: ## Run tidy, purity, headers, clang and format-check, and the tests of those checks
	@deploy/deps.sh gates
	@deploy/progress.sh $(MAKE) WERROR=1 $(B)/libcairn.a
	@WERROR=1 tests/run.sh $(MODE) gates

tidy: ## Check include layers, file and function lengths, banned functions and unfinished code
	@tests/tidy/tidy.py $(ROOT)

purity: $(B)/libcairn.a ## Check that the core has no globals and does I/O only through common/env.h
	@tests/tidy/purity.py $<

headers: | $(GENERATED) ## Check that each header compiles alone
	@printf '%s\n' $(HEADERS) | xargs -P $$(nproc) -I@ $(CC) -I. -I$(B)/gen $(CFLAGS) -Werror -fsyntax-only -include @ -x c /dev/null
	@echo "headers: $(words $(HEADERS)) compile alone"

CLANG_C ?= $(patsubst $(B)/%.o,%.c,$(filter-out $(GENERATED:%.c=%.o),$(FUZZ_O) $(CORE_O)))
clang: | $(GENERATED) ## Check that the core and the fuzz targets compile with clang without warnings
	@printf '%s\n' $(CLANG_C) | xargs -P $$(nproc) -n 8 clang -I. -I$(B)/gen $(CFLAGS) -Werror -fsyntax-only
	@echo "clang: $(words $(CLANG_C)) files compile without warnings"

RUFF := build/lint/bin/ruff
$(RUFF):
	/usr/bin/python3 -m pip install -q --root-user-action=ignore --target build/lint ruff==0.17.9

.PHONY: lint
lint: $(if $(FILES),,lint-console) ## Run lint-console, and clang-tidy, ruff, shellcheck and mypy on all files not listed in tests/tidy/exempt (FILES="..." selects files); updates tests/tidy/linted
	@deploy/deps.sh lint
	@$(MAKE) --no-print-directory -s $(GENERATED) $(RUFF)
	@/usr/bin/python3 -B tests/tidy/lint.py $(B)/gen $(RUFF) $(FILES)

format-check: ## Check that the sources are formatted
	@! $(FORMAT) --dry-run -Werror $(SOURCES) 2>&1 | sed -n 's/\(.*\):[0-9]*:[0-9]*: error:.*/\1: run make format/p' | sort -u | grep .
	@echo "format: $(words $(SOURCES)) files are formatted"

format: ## Format the sources (clang-format 14)
	@deploy/deps.sh gates
	@$(FORMAT) -i $(SOURCES)

.PHONY: compile_commands.json
compile_commands.json: | $(GENERATED) ## Write the compilation database for clangd and editors
	@$(MAKE) --no-print-directory --dry-run --always-make PRECOMPILE= $(patsubst %.c,$(B)/%.o,$(filter %.c,$(SOURCES))) | \
		tests/compile_commands.py >$@

.PHONY: clean help
clean: ## Remove the build directory
	rm -rf build

help: ## List these targets
	@grep -hE '^[a-z0-9_.-]+:.*##' $(filter %akefile %.mk,$(MAKEFILE_LIST)) | sed 's/:.*## /\t/' | sort | expand -t 23
