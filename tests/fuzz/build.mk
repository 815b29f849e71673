# The fuzz targets. Included by the Makefile at the top level.

# With MODE=fuzz clang's libFuzzer brings a main() that looks for new inputs; otherwise ours replays the known ones.
FUZZ_C := $(filter-out $(if $(filter fuzz,$(MODE)),%/replay.c),$(wildcard tests/fuzz/*.c))
FUZZ_O := $(patsubst %.c,$(B)/%.o,$(FUZZ_C) tests/unit/disk.c tests/unit/registry/registry_driver.c tests/sim/disk.c tests/sim/disk_cache.c tests/bench/lab.c tests/bench/lab_loops.c \
	$(addprefix broker/shell/,keystore.c keystore_jks.c keystore_pem.c http_parser.c) tests/bench/lab_http.c \
	$(addprefix broker/shell/,curl.c file_cache.c file_modes.c url.c) \
	$(addprefix broker/shell/store/,azure_page.c azure_settings.c s3_profile.c s3_settings.c s3_xml.c) \
	broker/tools/cli/lines.c broker/tools/cli/json_line.c broker/tools/cli/throttle_list.c tests/unit/table/file_reader.c \
	$(addprefix broker/tools/cli/migrate/export_,configs.c snapshot.c state.c) \
	$(addprefix broker/tools/cli/migrate/import_,batches.c log.c records.c review.c) \
	broker/shell/tls_name.c broker/tools/cli/text_file.c $(addprefix broker/tools/cli/kafka/,json.c dump.c dump_index.c system_records.c))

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

-include $(FUZZ_O:.o=.d)
