# The simulator. Included by the Makefile at the top level.

# Functions in whose place tests/sim/heap.c stands; a sanitizer needs its own.
SIM_HEAP := $(if $(filter asan tsan fuzz,$(MODE)),,malloc calloc realloc free \
	ZSTD_createDStream ZSTD_freeDStream ZSTD_compress)
SIM_O := $(patsubst %.c,$(B)/%.o,$(filter-out $(if $(SIM_HEAP),,%/heap.c),$(wildcard tests/sim/*.c tests/sim/*/*.c)))
SIM_LINK := $(CC) $(LDFLAGS) $(SIM_HEAP:%=-Wl,--wrap=%) -Wl,--wrap=turns_go_on -Wl,--wrap=partition_close_log \
	-Wl,--wrap=peer_call -Wl,--wrap=partition_retain -Wl,--wrap=mirrored_cut -Wl,--wrap=partition_write \
	-Wl,--wrap=local_call -Wl,--wrap=local_calls_deliver -Wl,--wrap=image_is_large -Wl,--wrap=image_snapshot_is_large \
	$(patsubst %,-Wl$(comma)--wrap=%,plog_cut_end plog_restart plog_open plog_save plog_flush_now segment_begin plog_resume \
		aside_open_corrupt plog_learn_producers plog_set_promotion state_writer_lower_now tiered_resume topic_setting_int)
SEED ?= 1

$(B)/sim: $(SIM_O) $(B)/libcairn.a
	$(SIM_LINK) -o $@ $^ $(LIBS)

include tests/sim/marks.mk
include tests/sim/gaps.mk

.PHONY: sim swarm faults bugs hashes
sim: ## Simulate a cluster from a seed (SEED=1); V=-v prints every event
	@deploy/progress.sh $(MAKE) $(B)/sim
	@$(B)/sim $(SEED) $(V)

bugs: ## Inject known bugs one at a time and check that the simulator or a test finds each (BUGS="BUG_ACK_TOO_EARLY")
	@deploy/progress.sh $(MAKE) $(B)/sim $(B)/cairn
	@CC="$(CC) $(CPPFLAGS) $(CFLAGS)" LINK="$(SIM_LINK) $(SIM_O)" LINK_CAIRN="$(CC) $(LDFLAGS) $(OUTER_O)" \
		LIBS="$(LIBS)" tests/sim/bugs.sh $(B) $(BUGS)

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

include tests/sim/mutants.mk

-include $(SIM_O:.o=.d)
