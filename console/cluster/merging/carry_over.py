"""What stays known after a failed read: a reason to refuse a change must not disappear with it."""

from msgspec.structs import replace

from console.cluster.snapshot import Health
from console.cluster.snapshot.inspection import StopFacts, Verification
from console.cluster.snapshot.installation import ComparedItemKind, Installation
from console.cluster.snapshot.questions import HostTestResults, Inspection, InspectionTopic, NewMemberFacts
from console.cluster.views import BalancerView, LeaseView, MemberView, View


def carry_over(before: View, view: View) -> View:
    """The new view of a source, with what it lacks of the previous one."""
    if isinstance(view, BalancerView) and isinstance(before, BalancerView) and view.health is not Health.UP:
        return replace(
            view,
            servers=view.servers or before.servers,
            backends=view.backends or before.backends,
            pools=view.pools or before.pools,
            version=view.version or before.version,
            uptime_s=before.uptime_s if view.uptime_s is None else view.uptime_s,
            process_id=before.process_id if view.process_id is None else view.process_id,
        )
    if (
        isinstance(view, LeaseView)
        and isinstance(before, LeaseView)
        and view.health is not Health.UP
        and not view.is_read_only
    ):
        return replace(
            view,
            holds=before.holds,
            bars=before.bars,
            priority_holds=before.priority_holds,
            approvals=before.approvals,
            set_change=before.set_change,
        )
    if isinstance(view, MemberView) and isinstance(before, MemberView):
        return _keep_configuration_and_lock(before, view)
    if isinstance(view, Installation) and isinstance(before, Installation):
        return _keep_keys(before, view)
    if isinstance(view, Inspection) and isinstance(before, Inspection):
        return replace(view, answer=_keep_mismatches(before, view))
    return view


def _keep_configuration_and_lock(before: MemberView, view: MemberView) -> MemberView:
    if view.itself.health is Health.UNKNOWN and (before.itself.backup_lock or before.itself.had_backup_lock):
        view = replace(view, itself=replace(view.itself, had_backup_lock=True))
    if view.config:
        return view
    return replace(
        view,
        config=before.config,
        config_version=before.config_version,
        set_name=view.set_name or before.set_name,
        heartbeat_s=before.heartbeat_s,
        election_timeout_s=before.election_timeout_s,
        names=view.names or before.names,
    )


def _keep_keys(before: Installation, view: Installation) -> Installation:
    """Return the installation with the last value of each key that cannot be read now.

    A wrong key then still keeps its server out of service.
    """
    items = {item.title: item for item in view.items}
    for key in (item for item in before.items if item.kind is ComparedItemKind.KEY_FILE and item.value):
        if error := items[key.title].read_error if key.title in items else view.reason:
            items[key.title] = replace(key, read_error=error)
    return replace(view, items=tuple(items.values()))


def _keep_mismatches(before: Inspection, view: Inspection) -> object:
    """Return the new answer with the proved mismatches of the previous one, until the host answers again."""
    match before.answer, view.answer:
        case StopFacts(), _:
            return _keep_stop_mismatches(before.answer, view)
        case HostTestResults(), _:
            return _keep_host_mismatches(before.answer, view)
        case Verification() as old, Verification() as new:
            return _find_lasting_mismatch(old, new) or new
        case NewMemberFacts() as old, NewMemberFacts() as new:
            kernel = _find_lasting_mismatch(old.verification, new.verification) or new.verification
            return replace(new, verification=kernel)
    return view.answer


def _keep_stop_mismatches(before: StopFacts, view: Inspection[StopFacts]) -> StopFacts:
    untested = Verification(None, view.problem, is_unanswered=True)
    now = view.answer or StopFacts(
        process=untested,
        configuration=before.configuration and untested,
        application=before.application and untested,
        sized_application=before.sized_application and untested,
    )
    process = _find_lasting_mismatch(before.process, now.process) or now.process
    configuration = _find_lasting_mismatch(before.configuration, now.configuration) or now.configuration
    application = _find_lasting_mismatch(before.application, now.application) or now.application
    sized = _find_lasting_mismatch(before.sized_application, now.sized_application) or now.sized_application
    certificate = _find_lasting_mismatch(before.site_certificate, untested if view.problem else now.site_certificate)
    return StopFacts(
        process=process,
        configuration=configuration,
        application=application,
        sized_application=sized,
        site_certificate=certificate or now.site_certificate,
    )


def _keep_host_mismatches(before: HostTestResults, view: Inspection[HostTestResults]) -> HostTestResults | None:
    """Return the results with a wrong machine or certificate of the previous ones, if its test got no answer now.

    A bad file is not kept for a start: it may have been corrected, and a wrong refusal would block a repair.
    """
    now = view.answer or HostTestResults()
    untested = Verification(None, view.problem, is_unanswered=True)
    certificate = _find_lasting_mismatch(before.site_certificate, untested if view.problem else now.site_certificate)
    is_start = view.request.topic is InspectionTopic.CONFIGURATION
    machine = None if is_start else _find_lasting_mismatch(before.verification, now.verification)
    if certificate is None and machine is None:
        return view.answer
    return HostTestResults(
        verification=machine or now.verification, site_certificate=certificate or now.site_certificate
    )


def _find_lasting_mismatch(old: Verification | None, new: Verification | None) -> Verification | None:
    return old if old and new and old.is_passed is False and new.is_unanswered else None
