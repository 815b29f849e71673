# Which sources make up the binary. Included by the Makefile at the top level.

# Everything but the shell and the command line runs in the simulator as well.
CORE := $(wildcard common/*.c protocol/*.c storage/*.c raft/*.c broker/metadata/*.c broker/controller/*.c \
	broker/replica/*.c broker/coordinator/*.c broker/net/*.c broker/node/*.c broker/api/*.c broker/group/*.c \
	broker/txn/*.c broker/share/*.c broker/quota/*.c broker/sasl/*.c broker/acl/*.c broker/admin/*.c \
	broker/telemetry/*.c)
OUTER := $(wildcard broker/*.c broker/shell/*.c broker/cli/*.c broker/cli/kafka/*.c)

# The Kafka client of the command line, for programs that tests build on it.
CLIENT := $(addprefix broker/cli/,client.c controller_watch.c terminal.c args.c secure.c) $(wildcard broker/shell/*.c)

$(B)/broker/admin/page.o: broker/admin/console.html
