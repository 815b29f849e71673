# Which sources make up the binary. Included by the Makefile at the top level.

# CORE runs in the simulator as well. OUTER uses the operating system.
OUTER := $(wildcard broker/*.c $(patsubst %,broker/%/*.c,shell client server cli cli/kafka))
CORE := $(wildcard common/*.c protocol/*.c storage/*.c raft/*.c) \
	$(filter-out $(OUTER),$(wildcard broker/*/*.c broker/api/*/*.c))

# The Kafka client of the command line, for programs that tests build on it.
CLIENT := $(wildcard broker/client/*.c broker/shell/*.c) broker/cli/args.c broker/cli/connect.c

$(B)/broker/http/page.o: broker/http/console.html
