# The unit tests. Included by the Makefile at the top level.

# FILES="tests/unit/replica/isr_test.c" compiles and links only those tests.
UNIT_C := $(or $(filter %_test.c,$(FILES)),$(wildcard tests/unit/*/*_test.c)) \
	$(filter-out %_test.c,$(wildcard tests/unit/*.c tests/unit/*/*.c))
# Of the commands, this one can be tested alone.
UNIT_O := $(patsubst %.c,$(B)/%.o,$(filter-out $(STATIC_ONLY),$(UNIT_C) $(wildcard broker/shell/*.c broker/shell/store/*.c broker/node/server/*.c)) \
	tests/sim/disk.c tests/sim/disk_cache.c tests/bench/lab.c tests/bench/lab_loops.c tests/bench/lab_http.c broker/tools/cli/kafka/json.c broker/tools/cli/text_file.c \
	broker/tools/cli/lines.c broker/tools/client/reader_session.c tests/sim/input.c tests/sim/features.c)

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

-include $(UNIT_O:.o=.d)
