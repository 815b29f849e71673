"""Ordinary events. Each begins and ends with all nodes started, but not necessarily in service."""
import time

from ordinary_cluster import DAY_S

DOWNTIMES_S = 120, 600, 3 * 3600, 3 * DAY_S, 21 * DAY_S
STEPS_S = 2, 45, 600, 3 * 3600, 2 * DAY_S
PAUSES_S = 0, 0.05, 0.3, 1, 4


def pause(run):
    time.sleep(run.random.choice(PAUSES_S))


def shuffled(run):
    return run.random.sample(run.cluster.nodes, len(run.cluster.nodes))


def minority_size(run):
    return (len(run.cluster.nodes) - 1) // 2


def some_nodes(run):
    """One, a minority or all."""
    return shuffled(run)[:run.random.choice((1, minority_size(run) or 1, len(run.cluster.nodes)))]


def take_down(run, nodes):
    run.random.choice((run.kill, run.stop))(*nodes)
    pause(run)


def bring_up(run, nodes):
    """At once, or one after another."""
    is_staggered = run.random.random() < 0.3
    for node in nodes:
        run.start(node)
        if is_staggered:
            pause(run)


def boot(run, nodes):
    for node in nodes:
        run.note("reboot %s" % node)
        node.reboot()
    bring_up(run, nodes)


def step(run, seconds):
    run.note("all clocks move by %d s" % seconds)
    run.cluster.clock.step(seconds)


def restart(run):
    """A new container on the same volume is no more than that, as long as a node keeps nothing outside its directories."""
    nodes = some_nodes(run)
    take_down(run, nodes)
    bring_up(run, nodes)


def crash_loop(run):
    nodes = some_nodes(run)
    for _ in range(3):
        run.kill(*nodes)
        bring_up(run, nodes)
        pause(run)


def reboot(run):
    nodes = some_nodes(run)
    take_down(run, nodes)
    boot(run, nodes)


def second_reboot(run):
    """A minority is down, and one more voter reboots."""
    nodes, count = shuffled(run), minority_size(run)
    run.wait_in_sync(run.cluster)
    take_down(run, nodes[:count])
    run.wait_commits()

    take_down(run, [nodes[count]])
    boot(run, [nodes[count]])
    run.check_majority_serves(has_survivor=count > 0)
    boot(run, nodes[:count])


def power_cut(run):
    """At first only a majority returns."""
    nodes, count = shuffled(run), minority_size(run)
    run.kill(*nodes)
    boot(run, nodes[count:])
    run.check_majority_serves(has_survivor=False)
    boot(run, nodes[:count])


def new_disk(run):
    nodes = some_nodes(run)
    take_down(run, nodes)
    for node in nodes:
        node.copy_volume(has_new_path=run.random.random() < 0.5)
        run.note("copy the volume of %s to %s" % (node, node.data.name))
    run.random.choice((boot, bring_up))(run, nodes)


def downtime(run):
    nodes = shuffled(run)
    take_down(run, nodes)
    step(run, run.random.choice(DOWNTIMES_S))
    boot(run, nodes)


def step_ahead(run):
    step(run, run.random.choice(STEPS_S))


def step_back(run):
    step(run, -run.random.choice(STEPS_S))


def roll(run):
    start = run.random.choice((boot, bring_up))
    for node in shuffled(run):
        run.wait_in_sync(run.cluster)
        run.stop(node)
        start(run, [node])


EVENTS = {event.__name__: event for event in (
    restart, crash_loop, reboot, second_reboot, power_cut, new_disk, downtime, step_ahead, step_back, roll)}
