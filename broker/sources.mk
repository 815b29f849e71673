# Which sources make up the binary. Included by the Makefile at the top level.

# CORE runs in the simulator as well. OUTER uses the operating system.
sources_in = $(wildcard $(foreach folder,$(1),$(folder)/*.c $(folder)/*/*.c $(folder)/*/*/*.c))
OUTER := $(call sources_in,broker/tools broker/node/server broker/shell)
CORE := $(wildcard common/*.c protocol/*.c storage/*.c raft/*.c broker/node/*.c) \
	$(call sources_in,$(addprefix broker/,front services coordinators core base))

# The Kafka client of the command line, for programs that tests build on it.
CLIENT := $(wildcard broker/tools/client/*.c broker/shell/*.c) broker/tools/cli/args.c broker/tools/cli/connect.c

# The fragments of the OpenAPI file. Their folder is a prerequisite so that a deleted one leaves the binary.
OPENAPI := $(sort $(wildcard broker/front/http/openapi/*.json))
$(B)/broker/front/http/openapi.o: $(OPENAPI) broker/front/http/openapi/
$(B)/broker/front/http/openapi.o: private override CPPFLAGS += -DOPENAPI_FILES='"$(subst $() ,$(comma),$(OPENAPI))"'

# The web console. Its folders are prerequisites so that a deleted file leaves the binary.
CONSOLE_DIRS := $(sort $(dir $(wildcard broker/front/console/* broker/front/console/*/*)))
CONSOLE := $(sort $(wildcard $(foreach type,html css js svg,$(CONSOLE_DIRS:%=%*.$(type)))))
$(B)/gen/console_table.c: broker/front/console/embed.sh $(CONSOLE) $(CONSOLE_DIRS)
	@mkdir -p $(@D)
	@broker/front/console/embed.sh $(CONSOLE) >$@

# The commit that `cairn version` prints; `make COMMIT=...` sets it for a tree without git. A new commit
# recompiles only version.o, because the stamp file is rewritten only when its content differs.
ifndef COMMIT
COMMIT := $(or $(if $(wildcard .git),$(shell git rev-parse -q --verify --short=12 HEAD 2>/dev/null)),unknown)
endif
COMMIT_STAMP := $(B)/gen/commit
ifneq ($(COMMIT),$(file <$(COMMIT_STAMP)))
.PHONY: $(COMMIT_STAMP)
endif
$(COMMIT_STAMP): export CAIRN_COMMIT := $(COMMIT)
$(COMMIT_STAMP):
	@case "$$CAIRN_COMMIT" in '' | *[!A-Za-z0-9.+_-]*) \
		echo "COMMIT must consist of letters, digits and .+_- only" >&2; exit 1 ;; esac
	@mkdir -p $(@D)
	@echo "$$CAIRN_COMMIT" >$@
$(B)/common/version.o: $(COMMIT_STAMP)
$(B)/common/version.o: private override CPPFLAGS += -DCAIRN_COMMIT='"$(COMMIT)"'
