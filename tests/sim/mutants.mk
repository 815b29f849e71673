# Measures what the tests notice. Included by the Makefile at the top level.
.PHONY: mutants
mutants: ## Mutate the core, and report what no test notices (COUNT=10 SEED=1 SEEDS=150 ONLY="ID...")
	@deploy/progress.sh $(MAKE) $(B)/sim $(B)/unit $(B)/cairn
	@BUILD=$(B) COMPILE="$(CC) $(CPPFLAGS) $(CFLAGS)" LIBS="$(LIBS) -Wl,--as-needed -lcriterion" \
		LINK_SIM="$(SIM_LINK) $(SIM_O)" LINK_UNIT="$(CC) $(LDFLAGS) $(PLAYED:%=-Wl,--wrap=%) $(UNIT_O)" \
		LINK_CAIRN="$(CC) $(LDFLAGS) $(OUTER_O)" /usr/bin/python3 -B tests/sim/mutants.py
