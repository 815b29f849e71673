# The targets that run several suites. Included by the Makefile at the top level.

SECONDS ?= 60

# A file may use the variables of those before it.
include $(patsubst %,tests/%/build.mk,unit sim fuzz bench drill s3 release schemathesis interop console tidy)

SUITES_OF_FILES = $(strip $(if $(filter %.c,$(FILES)),unit) $(if $(filter-out %.c,$(FILES)),integration))
TESTED = $(or $(SUITES),$(SUITES_OF_FILES),unit fuzz sim faults integration)
TESTED_PROGRAMS = $(filter unit fuzz sim,$(TESTED:faults=sim)) $(if $(filter-out unit fuzz sim faults,$(TESTED)),cairn)

.PHONY: test unit tests-built
test: ## Install missing packages, build, and run the quick tests; or whole SUITES="unit fuzz sim faults integration", or whole FILES="..."
	@deploy/deps.sh
	@deploy/progress.sh $(MAKE) $(sort $(TESTED_PROGRAMS:%=$(B)/%))
	@PART=$(or $(PART),$(if $(SUITES)$(FILES),all,quick)) FILES="$(filter-out %.c,$(FILES))" tests/run.sh $(MODE) $(TESTED)

unit: ## Run one unit test (T=SUITE/NAME) or the tests of one unit suite (T=SUITE)
	@UNIT_TEST='$(if $(findstring /,$(T)),$(T),$(or $(T),*)/*)' $(MAKE) --no-print-directory test SUITES=unit

tests-built: $(B)/cairn $(B)/unit $(B)/fuzz $(B)/sim

.PHONY: test-long
test-long: ## Run all checks of .ci/run in full (SHARD=1/4 runs the first quarter)
	@LONG=1 .ci/run

.PHONY: cov
cov: ## Measure line coverage and check the minimum for parsers (SUITES="unit integration")
	@find build/cov -name '*.gcda' -delete 2>/dev/null || true
	@deploy/progress.sh $(MAKE) MODE=cov tests-built
	@tests/run.sh cov $(or $(SUITES),unit integration)
	@tests/cov.py build/cov
