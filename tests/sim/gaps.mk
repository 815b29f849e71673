# `make sim-gaps`: the lines that the simulator never runs. Included by the Makefile at the top level.
GAPS_FOLDERS := broker/core broker/coordinators broker/services storage raft
GAPS_O := $(patsubst %.c,$(B)/gaps/%.o,$(filter $(GAPS_FOLDERS:%=%/%),$(CORE)))

# The simulator has one thread, so its counters need not be atomic.
$(B)/gaps/%.o: private LEVEL := Og
$(B)/gaps/%.o: %.c | $(GENERATED)
	@mkdir -p $(@D)
	$(CC) $(CPPFLAGS) $(CFLAGS) --coverage -fprofile-update=single -c -o $@ $<
	$(COUNT_FILE)

# These objects come before the library's of the same names. Each seed's process ends by _exit().
$(B)/gaps/sim: $(SIM_O) $(GAPS_O) $(B)/tests/support/cov_end.o $(B)/libcairn.a
	$(SIM_LINK) --coverage -Wl,--wrap=_exit -o $@ $^ $(LIBS)

.PHONY: sim-gaps
sim-gaps: ## Print the lines of the core and the services that the first seeds never run (COUNT=500; FEATURES as for a swarm)
	@deploy/progress.sh $(MAKE) $(B)/gaps/sim >&2
	@find $(B)/gaps -name '*.gcda' -delete
	@$(B)/gaps/sim --first $(or $(COUNT),500) >$(B)/gaps/swarm.txt; status=$$?; [ $$status -le 1 ] || exit $$status; \
		tests/sim/gaps.py "$(CC)" $(GAPS_O) && tail -n 1 $(B)/gaps/swarm.txt && exit $$status

-include $(GAPS_O:.o=.d)
