"""An operator changes `replicas` of the Helm chart and nothing else, while a client writes. No acknowledged row is lost or doubled."""
from release import Release, Writes, helm
from sandbox import isolated

# isort: split
from harness import prepared, scenes


def scale(release, replicas):
    release.apply(f"replicas: {replicas}").roll_out().wait_for_voters(replicas)
    return release


def grow(release, before, replicas):
    """The new pods become ready before an old one restarts."""
    history = scale(release, replicas).history
    first_restart = history.index(("delete", before - 1))
    assert {ordinal for what, ordinal in history[:first_restart] if what == "ready"} >= set(range(before, replicas)), history


def survives(release, writes, *ordinals):
    release.lose(*ordinals)
    writes.check()
    release.down.clear()
    release.roll_out()


def three_five_three_five(workspace):
    """The second time, the new pods find their old volumes."""
    with Release(workspace) as release, Writes(scale(release, 3)) as writes:
        grow(release, 3, 5)
        writes.check()
        scale(release, 3)
        survives(release, writes, 0)
        grow(release, 3, 5)
        writes.check()
        survives(release, writes, 0, 1)


def one_to_three(workspace):
    with Release(workspace) as release, Writes(scale(release, 1)) as writes:
        grow(release, 1, 3)
        survives(release, writes, 0)


def outage_shrinks_nothing(workspace):
    """The two highest pods are away, as after a change to 3, and the others restart: one by one, then all at once."""
    with Release(workspace) as release, Writes(scale(release, 5)) as writes:
        release.lose(3, 4)
        for ordinals in [2], [1], [0], [0, 1, 2]:
            release.restart(*ordinals)
            writes.go_on()
        release.wait_for_voters(5)
        release.down.clear()
        release.roll_out().wait_for_voters(5)
        survives(release, writes, 0, 1)


def down_to_one(workspace, replicas):
    """The pod that is left has no majority, and may lack acknowledged rows. It says so, and the former value brings the cluster back.
    The pod that starts last is still a member then."""
    with Release(workspace) as release, Writes(scale(release, replicas)) as writes:
        release.apply("replicas: 1")
        release.wait(release.is_updated, "the last pod")
        pod = release.pods[0]
        release.wait(lambda: "replicas" in (release.ask(pod, "/status") or {}).get("last_error", ""), "a status that names the cause")
        release.wait(lambda: "set `replicas` back" in pod.log.read_text(), "a log line that names the remedy")
        assert not pod.ready and release.ask(pod, "/db/execute?timeout=1s", "INSERT INTO written VALUES (-1)") is None
        release.down.add(replicas - 1)
        release.apply(f"replicas: {replicas}")
        writes.go_on(100)
        assert len(release.ask(pod, "/status")["members"]) == replicas
        release.down.clear()
        release.roll_out().wait_for_voters(replicas)


def three_to_one(workspace):
    down_to_one(workspace, 3)


def five_to_one(workspace):
    down_to_one(workspace, 5)


SCENES = scenes(*prepared(helm, *isolated(three_five_three_five, one_to_three, three_to_one, outage_shrinks_nothing)), outside=True,
                soak=prepared(helm, *isolated(five_to_one)))
