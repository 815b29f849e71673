# What `make interop` needs beside Cairn itself. Everything that is downloaded stays in build/interop.
I := build/interop
S := tests/interop

$(I)/jars/done: $(S)/pom.xml
	@rm -rf $(@D) && mkdir -p $(@D)
	mvn -q -B -f $< -Dmaven.repo.local=$(CURDIR)/$(I)/m2 -DoutputDirectory=$(CURDIR)/$(@D) dependency:copy-dependencies dependency:copy
	@touch $@

$(I)/kafka%/done: $(S)/kafka%.xml | $(I)/jars/done
	@rm -rf $(@D) && mkdir -p $(@D)
	mvn -q -B -f $< -Dmaven.repo.local=$(CURDIR)/$(I)/m2 -DoutputDirectory=$(CURDIR)/$(@D) dependency:copy-dependencies
	@touch $@

# The oldest clients run these on Java 17; see jvm.py.
$(I)/classes/done: $(wildcard $(S)/java/*.java) $(I)/jars/done
	@rm -rf $(@D) && mkdir -p $(@D)
	javac --release 17 -Xlint:all,-serial,-try,-processing -Werror -d $(@D) -cp '$(I)/jars/*' $(filter %.java,$^)
	@touch $@

$(I)/avro/done: $(S)/avro/pom.xml | $(I)/jars/done
	@rm -rf $(@D) && mkdir -p $(@D)
	mvn -q -B -f $< -Dmaven.repo.local=$(CURDIR)/$(I)/m2 -DoutputDirectory=$(CURDIR)/$(@D) dependency:copy-dependencies
	@touch $@

$(I)/avro-classes/done: $(S)/avro/AvroReferee.java $(I)/avro/done
	@rm -rf $(@D) && mkdir -p $(@D)
	javac -Xlint:all -Werror -d $(@D) -cp '$(I)/avro/*' $<
	@touch $@

# Clients of other languages.
$(I)/python/done: $(S)/members/requirements.txt
	@rm -rf $(@D)
	/usr/bin/python3 -m pip install -q --root-user-action=ignore --target $(@D) -r $<
	@touch $@

$(I)/node/done: $(S)/members/package.json
	@rm -rf $(@D) && mkdir -p $(@D) && cp $< $(@D)
	cd $(@D) && npm install --loglevel=error --fetch-retry-mintimeout=1000 --fetch-retry-maxtimeout=5000 --no-audit --no-fund --no-package-lock
	@touch $@

# The identity provider of test_oauth.py.
$(I)/oauth/done: $(S)/oauth/package.json
	@rm -rf $(@D) && mkdir -p $(@D) && cp $< $(@D)
	cd $(@D) && npm install --loglevel=error --fetch-retry-mintimeout=1000 --fetch-retry-maxtimeout=5000 --no-audit --no-fund --no-package-lock
	@touch $@

GO := cd $(S)/franz && GOPATH=$(CURDIR)/$(I)/go GOFLAGS=-modcacherw go

$(I)/go/done: $(S)/franz/go.mod $(S)/franz/go.sum
	$(GO) mod download
	@touch $@

$(I)/franz/done: $(wildcard $(S)/franz/*/*.go) $(I)/go/done
	@rm -rf $(@D) && mkdir -p $(@D)
	$(GO) build -o $(CURDIR)/$(@D) ./...
	@touch $@

# Clients of the schema registry. Those in JavaScript and Go take minutes, so they need LONG=1.
$(I)/registry/python/done: $(S)/registry/requirements.txt
	@rm -rf $(@D)
	/usr/bin/python3 -m pip install -q --root-user-action=ignore --no-compile --target $(@D) -r $<
	@touch $@

$(I)/registry/node/done: $(S)/registry/package.json
	@rm -rf $(@D) && mkdir -p $(@D) && cp $< $(@D)
	cd $(@D) && npm install --loglevel=error --fetch-retry-mintimeout=1000 --fetch-retry-maxtimeout=5000 --no-audit --no-fund --no-package-lock --ignore-scripts
	@touch $@

REGISTRY_GO := cd $(S)/registry && GOPATH=$(CURDIR)/$(I)/go GOFLAGS=-modcacherw go

# `go mod download` would also fetch what only the tests of Confluent's module need.
$(I)/registry/go/done: $(S)/registry/go.mod $(S)/registry/go.sum
	$(REGISTRY_GO) list -buildvcs=false -deps . >/dev/null
	@mkdir -p $(@D) && touch $@

# Confluent's serializers import its binding of librdkafka, so this needs cgo. Optimizing would only take time.
$(I)/registry/bin/registry: $(wildcard $(S)/registry/*.go) $(I)/registry/go/done
	$(REGISTRY_GO) build -buildvcs=false $(foreach from,github.com google.golang.org,-gcflags='$(from)/...=-N -l -dwarf=false') \
		-ldflags='-s -w' -o $(CURDIR)/$@ .

# Speaks for Cairn when messages are compared.
$(B)/gen/data_messages.inc: $(wildcard protocol/schema/*.schema)
	@mkdir -p $(@D)
	sed -n 's/^data \([a-z_0-9]*\).*/MESSAGE(\1)/p' $^ >$@

$(B)/echo: $(B)/tests/interop/echo.o $(B)/libcairn.a
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)

$(B)/tests/interop/echo.o: $(B)/gen/data_messages.inc

# The schema formats as a filter. The archive lets the linker take only what they need of common/.
$(B)/libschema.a: $(filter $(B)/broker/base/schema/% $(B)/common/% %.pb-c.o,$(CORE_O))
	@rm -f $@
	@$(AR) rcs $@ $^

$(B)/schema_probe: $(B)/tests/interop/schema_probe.o $(B)/libschema.a
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)

-include $(B)/tests/interop/schema_probe.d

# The referee of test_protobuf.py.
$(I)/protobuf/done: $(S)/protobuf_requirements.txt
	@rm -rf $(@D)
	/usr/bin/python3 -m pip install -q --root-user-action=ignore --no-compile --target $(@D) -r $<
	@touch $@

interop-fetched: $(I)/protobuf/done

# Readers of Iceberg tables. Polars, ClickHouse and Spark are large, so they need LONG=1.
$(I)/tables/python/done: $(S)/tables/requirements.txt
	@rm -rf $(@D)
	/usr/bin/python3 -m pip install -q --root-user-action=ignore --no-compile --target $(@D) -r $<
	@touch $@

$(I)/tables/long/done: $(S)/tables/requirements_long.txt
	@rm -rf $(@D)
	/usr/bin/python3 -m pip install -q --root-user-action=ignore --no-compile --target $(@D) -r $<
	@touch $@

# PyIceberg's client of Azure, for `make test-s3`.
$(I)/tables/azure/done: $(S)/tables/requirements_azure.txt
	@rm -rf $(@D)
	/usr/bin/python3 -m pip install -q --root-user-action=ignore --no-compile --target $(@D) -r $<
	@touch $@

$(I)/tables/spark/done: $(S)/tables/pom.xml | $(I)/jars/done
	@rm -rf $(@D) && mkdir -p $(@D)
	mvn -q -B -f $< -Dmaven.repo.local=$(CURDIR)/$(I)/m2 -DoutputDirectory=$(CURDIR)/$(@D) dependency:copy-dependencies
	@touch $@

# Its POMs name other repositories, but Maven Central has all that it needs.
$(I)/debezium/done: $(S)/debezium/pom.xml | $(I)/jars/done
	@rm -rf $(@D) && mkdir -p $(@D)
	mvn -q -B -f $< --ignore-transitive-repositories -Dmaven.repo.local=$(CURDIR)/$(I)/m2 -DoutputDirectory=$(CURDIR)/$(@D)/postgres \
		dependency:copy-dependencies
	@touch $@

interop-fetched: $(I)/tables/python/done $(if $(LONG),$(I)/tables/long/done $(I)/tables/spark/done $(I)/debezium/done)

.PHONY: interop interop-fetched interop-built
interop-fetched: $(I)/jars/done $(I)/avro/done $(I)/kafka43/done $(I)/kafka37/done $(I)/kafka21/done $(I)/python/done $(I)/node/done $(I)/oauth/done $(I)/go/done
interop-built: $(B)/cairn $(B)/echo $(B)/schema_probe $(I)/classes/done $(I)/avro-classes/done $(I)/franz/done
interop-fetched: $(I)/registry/python/done $(if $(LONG),$(I)/registry/node/done $(I)/registry/go/done)
interop-built: $(if $(LONG),$(I)/registry/bin/registry)
interop: ## Run official clients and Kafka's own tools against three brokers
	@deploy/deps.sh interop
	@if $(S)/fetch.sh; then \
		deploy/progress.sh $(MAKE) interop-built && /usr/bin/python3 $(S)/differences.py && \
			tests/run.sh $(MODE) interop; \
	elif [ $$? -eq 75 ]; then \
		echo "0 passed, 0 failed, 1 skipped"; \
	else \
		false; \
	fi
