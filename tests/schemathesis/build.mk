# Generated requests to the HTTP API. Included by the Makefile at the top level.

SCHEMATHESIS := build/schemathesis/bin/st
$(SCHEMATHESIS): tests/schemathesis/requirements.txt
	rm -rf build/schemathesis
	/usr/bin/python3 -m pip install -q --root-user-action=ignore --target build/schemathesis -r $<

.PHONY: schemathesis
schemathesis: ## Send generated requests to every route of the HTTP API and check the responses (SECONDS=600)
	@deploy/deps.sh lint
	@deploy/progress.sh $(MAKE) $(if $(CAIRN),,build/release/cairn) $(SCHEMATHESIS)
	@/usr/bin/python3 -B tests/schemathesis/run.py build/schemathesis $(if $(filter file,$(origin SECONDS)),600,$(SECONDS))
