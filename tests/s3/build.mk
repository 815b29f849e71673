# The tests on object stores. Included by the Makefile at the top level.

# One unit test as a program of its own, which tests/s3 runs on each store.
$(B)/store_contract: $(B)/tests/unit/tier/store_contract_test.o $(filter $(B)/broker/shell/%,$(UNIT_O)) $(B)/libcairn.a
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS) -lcriterion

.PHONY: test-s3
test-s3: ## Test the stores against SeaweedFS and Azurite behind a faulty proxy (needs micromamba and 10 GB of disk; MEGABYTES=2048)
	@deploy/deps.sh stores
	@deploy/progress.sh $(MAKE) all $(B)/store_contract build/interop/classes/done \
		build/interop/tables/python/done build/interop/tables/azure/done $(if $(LONG),build/interop/tables/long/done)
	@CAIRN=build/cairn STORE_CONTRACT=$(B)/store_contract /usr/bin/python3 -m pytest -p no:cacheprovider -q -s -rs --tb=short tests/s3
