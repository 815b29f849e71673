# What shortens a build with MODE=release; `make build-time` measures it. Included by the Makefile at the top level.

# ---- optimization ----

# The objects in a folder whose paths there begin with one of some words: $(call objects,FOLDER,WORDS)
# A word that matches no file is an error, so that a file which is moved does not change its level unnoticed.
objects = $(foreach word,$(2),$(or $(filter $(B)/$(1)/$(word)%,$(CORE_O) $(OUTER_O)),\
	$(error broker/build_time.mk lists $(1)/$(word), which matches no file; correct or remove it)))

# What Produce, Fetch, replication, groups and transactions run keeps -O2, which `make instructions` checks. That is
# all that is in neither list below, and these files of the listed folders, which see each request or batch.
O2_OBJECTS := $(call objects,broker/node/server,server.) $(call objects,broker/services/registry,state_ids.) \
	$(call objects,broker/base/schema,record_names. avro_decode. proto_decode. proto_scan.) \
	$(call objects,broker/services/mirror,copy source) $(call objects,broker/services/tier,ahead. cache. fetch. search. tiers.)

# Off the data path, but the work grows with the cluster or with a user's input.
O1_OBJECTS := $(filter-out $(O2_OBJECTS),\
	$(call objects,broker,tools/client/ front/api/security/ front/http/metrics/ core/balancer/ core/controller/) \
	$(call objects,broker/base,net/http sasl/ schema/) \
	$(call objects,broker/base/metadata,balancing. dynamic_configs. meta_codec. mirror_settings. rules) \
	$(call objects,broker/core/replica,aside findings. home. strays.) \
	$(call objects,broker/shell,http_parser. curl. store/store) \
	$(call objects,storage,aside_ backup_ tier_cut. tier_expire. tier_lost. tier_survey. tier_verify.))

# Commands, administration, what runs at startup or mostly waits for a remote service, and generated tables.
Og_OBJECTS := $(filter-out $(O2_OBJECTS) $(O1_OBJECTS),$(GENERATED:%.c=%.o) \
	$(call objects,broker,tools/cli/ tools/main/ node/server/ core/lifecycle/ base/config/ base/telemetry/) \
	$(call objects,broker/core/safety,address_checks. stamps.) \
	$(call objects,broker/front,api/admin/ diagnosis/ health/ http/ operations/) \
	$(call objects,broker/services,backup/ checkpoint/ mirror/ registry/ remote/ restore/ tier/) \
	$(call objects,broker/services/table,report. run tables.) \
	$(call objects,broker/core/cluster,identity. import_ kafka_metadata. listener_plan.) \
	$(call objects,broker/shell,java_ kerberos keystore oauth_ store/ url. tls_context. tls_keys. tls_protocols.) \
	$(call objects,common,java_ providers. store_config.))

$(O1_OBJECTS): private LEVEL := O1
$(Og_OBJECTS): private LEVEL := Og

# ---- the precompiled header ----

# Only gcc itself gets one: it reads the plain header if the flags have changed, where clang fails, and ccache would
# store nothing. The other modes go without, so they notice a missing #include. `make PRECOMPILE=` does too.
COMPILER := $(notdir $(realpath $(shell command -v $(firstword $(CC)))))
PRECOMPILE := $(and $(filter release,$(MODE)),$(findstring gcc,$(COMPILER)))

ifneq ($(PRECOMPILE),)
# A file that selects features of the C library has to do so before any header.
OWN_FEATURES := $(shell grep -l '^.define _[A-Z]*_SOURCE' $(CORE) $(OUTER))
PRECOMPILED_FOR := $(filter-out $(OWN_FEATURES:%.c=$(B)/%.o),$(filter $(B)/broker/%,$(CORE_O) $(OUTER_O)))
PRECOMPILED := $(patsubst %,$(B)/precompiled/%.h,O2 O1 Og)

# With -fpch-deps an object depends on the headers inside the precompiled one.
$(PRECOMPILED_FOR): private USE_PRECOMPILED = -fpch-deps -include $(B)/precompiled/$(LEVEL).h
$(PRECOMPILED_FOR): | $(PRECOMPILED:%=%.gch)

$(PRECOMPILED): | $(B)/checked
	@mkdir -p $(@D)
	@echo '#include "broker/precompiled.h"' >$@

$(PRECOMPILED:%=%.gch): private LEVEL = $(notdir $*)
$(PRECOMPILED:%=%.gch): %.h.gch: %.h | $(GENERATED)
	$(CC) $(CPPFLAGS) $(CFLAGS) -MF $@.d -x c-header -c -o $@ $<

-include $(PRECOMPILED:%=%.gch.d)
endif
