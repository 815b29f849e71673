# The simulator of `make swarm`, which counts the marks of common/marks.h. Included by the Makefile at the top level.
MARKED_O := $(patsubst %.c,$(B)/marked/%.o,$(shell grep -l '^.include "common/marks.h"' $(CORE)))

$(SIM_O): private CPPFLAGS += -DMARKS

$(B)/marked/%.o: private LEVEL := Og
$(B)/marked/%.o: %.c | $(GENERATED)
	@mkdir -p $(@D)
	$(CC) $(CPPFLAGS) $(CFLAGS) -DMARKS -c -o $@ $<
	$(COUNT_FILE)

# These objects come before the library's of the same names.
$(B)/swarm: $(SIM_O) $(MARKED_O) $(B)/libcairn.a
	$(SIM_LINK) -o $@ $^ $(LIBS)

-include $(MARKED_O:.o=.d)
