# The drills. Included by the Makefile at the top level.

.PHONY: drill
drill: ## Inject faults into clusters under load and count lost records (TIMES=3 W=kill,cut; W=help lists the faults; W=attack: hostile clients; W=soak SECONDS=3600: soak test; W=line: plain TCP with packet loss; W=hangs: failover times and false elections; W=racks: the loss of a rack against that of a node; W=operator SEED= SECONDS=: operating procedures with kills; W=ordinary SEED= SECONDS=: reboots, downtime and clock steps, with no operator; W=power CUTS= FS=: power cuts on loop devices)
	@deploy/deps.sh drill
	@deploy/progress.sh $(MAKE) all
	@/usr/bin/python3 tests/drill/$(or $(filter attack soak line hangs racks,$(W)),$(addsuffix _,$(filter operator ordinary power,$(W)))drill).py
