# The gates and the linters: quick checks of what no test sees. Included by the Makefile at the top level.

SOURCES ?= $(shell find broker common protocol raft storage tests -name '*.[ch]')
HEADERS ?= $(filter %.h,$(SOURCES))
FORMAT = $(or $(shell command -v clang-format-14),clang-format)

.PHONY: gates tidy cycles purity headers clang format format-check
gates: ## Run tidy, cycles, purity, headers, clang and format-check, and the tests of those checks
	@deploy/deps.sh gates
	@deploy/progress.sh $(MAKE) WERROR=1 $(B)/libcairn.a $(B)/cairn
	@WERROR=1 tests/run.sh $(MODE) gates

tidy: ## Check include layers, file and function lengths, banned functions and unfinished code
	@tests/tidy/tidy.py $(ROOT)

cycles: $(CORE_O) $(OUTER_O) ## Check that few files call each other in a cycle, and none across folders (V=-v prints the calls)
	@tests/tidy/call_cycles.py $(V) $(B) $^

purity: $(B)/libcairn.a ## Check that the core has no globals and does I/O only through common/env.h
	@tests/tidy/purity.py $<

headers: | $(GENERATED) ## Check that each header compiles alone
	@printf '%s\n' $(HEADERS) | xargs -P $$(nproc) -I@ $(CC) -I. -I$(B)/gen $(CFLAGS) -Werror -fsyntax-only -include @ -x c /dev/null
	@echo "headers: $(words $(HEADERS)) compile alone"

CLANG_C ?= $(patsubst $(B)/%.o,%.c,$(filter-out $(GENERATED:%.c=%.o),$(FUZZ_O) $(CORE_O)))
clang: | $(GENERATED) ## Check that the core and the fuzz targets compile with clang without warnings
	@printf '%s\n' $(CLANG_C) | xargs -P $$(nproc) -n 8 clang -I. -I$(B)/gen $(CFLAGS) -Werror -fsyntax-only
	@echo "clang: $(words $(CLANG_C)) files compile without warnings"

RUFF := build/lint/bin/ruff
$(RUFF):
	/usr/bin/python3 -m pip install -q --root-user-action=ignore --target build/lint ruff==0.17.9

.PHONY: lint
lint: $(if $(FILES),,lint-console) ## Run lint-console, and clang-tidy, ruff, shellcheck and mypy on all files not listed in tests/tidy/exempt (FILES="..." selects files); updates tests/tidy/linted
	@deploy/deps.sh lint
	@$(MAKE) --no-print-directory -s $(GENERATED) $(RUFF)
	@/usr/bin/python3 -B tests/tidy/lint.py $(B)/gen $(RUFF) $(FILES)

format-check: ## Check that the sources are formatted
	@! $(FORMAT) --dry-run -Werror $(SOURCES) 2>&1 | sed -n 's/\(.*\):[0-9]*:[0-9]*: error:.*/\1: run make format/p' | sort -u | grep .
	@echo "format: $(words $(SOURCES)) files are formatted"

format: ## Format the sources (clang-format 14)
	@deploy/deps.sh gates
	@$(FORMAT) -i $(SOURCES)

.PHONY: compile_commands.json
compile_commands.json: | $(GENERATED) ## Write the compilation database for clangd and editors
	@$(MAKE) --no-print-directory --dry-run --always-make PRECOMPILE= $(patsubst %.c,$(B)/%.o,$(filter %.c,$(SOURCES))) | \
		tests/compile_commands.py >$@
