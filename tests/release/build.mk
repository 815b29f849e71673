# The tests of what is released. Included by the Makefile at the top level.

.PHONY: test-release
test-release: ## Test the packages, the image, the chart, the alert rules and the client examples (needs root; FILES="..." selects files)
	@deploy/deps.sh
	@deploy/progress.sh $(MAKE) all
	@CAIRN=build/cairn /usr/bin/python3 -m pytest -p no:cacheprovider -q --tb=short $(or $(FILES),tests/release)
