# The web console's checks, which need Node.js. Included by the Makefile at the top level.
CONSOLE_TOOLS := tests/console/node_modules/.package-lock.json

$(CONSOLE_TOOLS): tests/console/package-lock.json
	cd tests/console && npm ci --loglevel=error --ignore-scripts --no-audit --no-fund

# Keycloak is large, so its test needs LONG=1.
KEYCLOAK_VERSION := 26.7.3
KEYCLOAK := build/console/keycloak/keycloak-quarkus-dist-$(KEYCLOAK_VERSION).tar.gz

$(KEYCLOAK):
	@deploy/deps.sh interop
	mvn -q -B dependency:copy -Dartifact=org.keycloak:keycloak-quarkus-dist:$(KEYCLOAK_VERSION):tar.gz \
		-Dmaven.repo.local=$(CURDIR)/build/interop/m2 -DoutputDirectory=$(CURDIR)/$(@D)

.PHONY: lint-console test-console screenshots
lint-console: ## Check the web console with tsc and eslint
	@deploy/deps.sh node
	@$(MAKE) --no-print-directory -s $(CONSOLE_TOOLS)
	@tests/console/lint.sh

test-console: ## Test the web console in headless Chromium (FILES="..." selects files)
	@deploy/deps.sh console
	@deploy/progress.sh $(MAKE) $(B)/cairn $(CONSOLE_TOOLS) $(if $(LONG),$(KEYCLOAK))
	@CAIRN=$(B)/cairn KEYCLOAK=$(KEYCLOAK) node --test --test-concurrency=2 --test-reporter=./tests/console/reporter.js \
		$(or $(FILES),$$(ls tests/console/*.test.js | tests/slice.sh))

screenshots: ## Take screenshots of the web console into build/screenshots, and the README's picture
	@deploy/deps.sh screenshots
	@deploy/progress.sh $(MAKE) $(B)/cairn $(CONSOLE_TOOLS)
	@CAIRN=$(B)/cairn node tests/console/screenshots.js
