# The benchmarks. Included by the Makefile at the top level.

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
BENCH_TOOLS_breadth := $(or $(CAIRN),build/release/cairn)
BENCH_TOOLS = $(if $(filter scaling threads shards,$(W)),build/release/generator,\
	build/release/load build/release/crowd $(if $(filter none limits registry,$(PEER) $(W)),,build/interop/jars/done))

.PHONY: bench
bench: ## Benchmark Cairn and Apache Kafka side by side (W=P1,L1 PAIRS=3 PEER=none), or print one table (W=durable, scaling, apps, latency, append, heal, tail, large, breadth, backup, undelete, tables or queues; ROWS=help)
	@deploy/deps.sh bench
	@deploy/progress.sh $(MAKE) $(if $(CAIRN),,build/release/cairn) $(or $(BENCH_TOOLS_$(W)),$(BENCH_TOOLS))
	@/usr/bin/python3 tests/bench/bench.py

-include $(INSTRUCTIONS_O:.o=.d) build/release/tests/bench/crowd.d
