"""Each question has a topic of its own, and finds its answer in the snapshots that any version has stored."""

from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from console.cluster.snapshot import Snapshot, questions
from console.cluster.snapshot.commands import CommandHost, CommandState
from console.cluster.snapshot.database_access import DatabaseAccess
from console.cluster.snapshot.inspection import RunningOperation, StopFacts, Verification
from console.cluster.snapshot.member_clients import MemberClients
from console.cluster.snapshot.open_writes import OpenWrites
from console.cluster.snapshot.preparation import Preparation
from console.cluster.snapshot.questions import InspectionRequest
from console.watch.recording.codec import decode, encode
from tests.cluster.pictures import calm
from tests.memory.member_files import (
    DEFAULT_CACHE,
    DEFAULT_DATA_DIRECTORY,
    DEFAULT_DISK,
    DEFAULT_OPLOG,
    RENEWED_CERTIFICATE,
)


def test_each_question_has_a_topic_of_its_own() -> None:
    kinds = [kind for name, kind in vars(questions).items() if name.endswith("Question") and name != "Question"]
    assert len({kind.topic for kind in kinds}) == len(kinds)


@pytest.mark.parametrize(
    ("stored", "question"),
    [
        ({}, questions.StopQuestion("db1")),
        ({"host_test": "configuration"}, questions.StartQuestion("db1")),
        ({"host_test": "machine"}, questions.MachineQuestion("db1")),
        ({"host_test": "balancer machine"}, questions.BalancerMachineQuestion("db1")),
        ({"host_test": "installation machine"}, questions.InstallationMachineQuestion("db1")),
        ({"access_query": {}}, questions.AccessQuestion("db1")),
        ({"joining_role": "app"}, questions.NewServerQuestion("db1")),
        ({"joining_role": "member"}, questions.NewMemberQuestion("db1")),
        ({"operation": "LongWritesQuestion"}, questions.LongWritesQuestion("db1")),
        ({"operation": "MemberClientsQuestion"}, questions.MemberClientsQuestion("db1")),
        ({"operation": "InstallationsQuestion"}, questions.InstallationsQuestion("db1")),
        ({"operation": "ClientWritesQuestion"}, questions.ClientWritesQuestion("db1")),
        ({"operation": "TlsEndQuestion"}, questions.TlsEndQuestion("db1")),
        ({"operation": "CertificateFilesQuestion"}, questions.CertificateFilesQuestion("db1")),
        ({"operation": "ServedCertificateQuestion"}, questions.ServedCertificateQuestion("db1")),
        ({"operation": "KernelsQuestion", "path": "8.0"}, questions.KernelsQuestion("db1", "8.0")),
    ],
)
def test_a_stored_request_is_that_of_its_question(stored: dict[str, Any], question: questions.Question) -> None:
    document = msgspec.json.encode({"topic": "stop", "member": "db1", **stored})
    assert msgspec.json.decode(document, type=InspectionRequest) == question.request


FAILED = Verification(False, "another machine")
WRONG_CERTIFICATE = Verification(False, "not for shop.example")
STOP = StopFacts(process=FAILED, configuration=None)
ACCESS = (DatabaseAccess(server="app1"),)
PREPARATION = Preparation(differences=("another key",))
NEW_HOST = {"preparation": PREPARATION, "units_to_enable": ("app.service",)}
LOOKUPS = {"ip_by_balancer": (("lb1", "10.0.0.4"),), "balancers_without_answer": ("lb2",)}
HOST_TESTS = {"verification": FAILED, "site_certificate": WRONG_CERTIFICATE}
CERTIFICATES = {"verification": FAILED, "fingerprints": ("ab",)}
ENDED_COMMAND = CommandState(boot_id="b1", has_record=True, exit_code=0)
OPERATION = RunningOperation(id="1-a", command="find", collection="shop.items", duration_s=9.0, client="app1")

FORMER_FIELDS_AND_ANSWERS: list[tuple[type[questions.Question], dict[str, Any], object]] = [
    (questions.StopQuestion, {"stop": STOP}, STOP),
    (
        questions.StopQuestion,
        {"stop": STOP, "site_certificate": WRONG_CERTIFICATE, "problem": "no answer"},
        replace(STOP, site_certificate=WRONG_CERTIFICATE),
    ),
    (questions.StartQuestion, HOST_TESTS, questions.HostTestResults(**HOST_TESTS)),
    (questions.MachineQuestion, {}, questions.HostTestResults()),
    (questions.MachineQuestion, {"problem": "no answer"}, None),
    (
        questions.BalancerMachineQuestion,
        {"site_certificate": WRONG_CERTIFICATE, "problem": "no answer"},
        questions.HostTestResults(site_certificate=WRONG_CERTIFICATE),
    ),
    (questions.InstallationMachineQuestion, {"verification": FAILED}, questions.HostTestResults(verification=FAILED)),
    (questions.AccessQuestion, {"database_access": ACCESS}, ACCESS),
    (questions.NewServerQuestion, NEW_HOST | LOOKUPS, questions.NewServerFacts(**NEW_HOST, **LOOKUPS)),
    (
        questions.NewMemberQuestion,
        NEW_HOST | {"verification": FAILED},
        questions.NewMemberFacts(**NEW_HOST, verification=FAILED),
    ),
    (questions.ReloadQuestion, {}, questions.ReloadFacts()),
    (questions.ReloadQuestion, {"stop": replace(STOP, configuration=FAILED)}, questions.ReloadFacts(FAILED)),
    (questions.DiskQuestion, {"disk": DEFAULT_DISK}, DEFAULT_DISK),
    (questions.DataQuestion, {"data": DEFAULT_DATA_DIRECTORY}, DEFAULT_DATA_DIRECTORY),
    (questions.OplogQuestion, {"oplog": DEFAULT_OPLOG}, DEFAULT_OPLOG),
    (questions.CacheQuestion, {"cache": DEFAULT_CACHE}, DEFAULT_CACHE),
    (questions.CertificateQuestion, {"certificate": RENEWED_CERTIFICATE}, RENEWED_CERTIFICATE),
    (questions.OperationQuestion, {"operation": OPERATION}, questions.OperationSearch(OPERATION)),
    (questions.OperationQuestion, {}, questions.OperationSearch(None)),
    (questions.OperationQuestion, {"problem": "no answer"}, None),
    (questions.BackupLockQuestion, {"backup_lock": "first"}, questions.BackupLock("first")),
    (questions.BackupLockQuestion, {"backup_lock": ""}, questions.BackupLock(None)),
    (questions.BackupLockQuestion, {"backup_lock": "", "problem": "no answer"}, None),
    (questions.LongWritesQuestion, {"long_writes": OpenWrites()}, OpenWrites()),
    (questions.MemberClientsQuestion, {"member_clients": MemberClients()}, MemberClients()),
    (questions.CompatibilityQuestion, {}, None),
    (questions.InstallationsQuestion, {}, None),
    (questions.ClientWritesQuestion, {"verification": FAILED}, FAILED),
    (questions.TlsEndQuestion, {"tls_role": "app"}, "app"),
    (
        questions.CertificateFilesQuestion,
        CERTIFICATES | {"certificate_paths": ("/etc/site.pem",)},
        questions.CertificateTest(**CERTIFICATES, paths=("/etc/site.pem",)),
    ),
    (questions.ServedCertificateQuestion, CERTIFICATES, questions.CertificateTest(**CERTIFICATES)),
    (questions.KernelsQuestion, {"verification": FAILED}, FAILED),
    (questions.CommandHostQuestion, {"command_host": CommandHost(is_lab=True)}, CommandHost(is_lab=True)),
    (questions.CommandStateQuestion, {"command_state": ENDED_COMMAND}, ENDED_COMMAND),
    (questions.RebootNeedQuestion, {"verification": FAILED}, FAILED),
    (questions.InstalledVersionQuestion, {"installed_version": "8.0.4"}, "8.0.4"),
    (questions.UrlQuestion, {"verification": FAILED}, FAILED),
]


def open_snapshot(*inspections: dict[str, Any]) -> Snapshot | None:
    fields = msgspec.json.decode(encode(calm())) | {"inspections": inspections}
    return decode(msgspec.json.encode(fields, enc_hook=str.__str__), Snapshot)


@pytest.mark.parametrize(("kind", "fields", "answer"), FORMER_FIELDS_AND_ANSWERS)
def test_the_former_fields_become_the_answer_which_is_stored_as_it_is(
    kind: type[questions.Question], fields: dict[str, Any], answer: object
) -> None:
    question = kind("db1")
    opened = open_snapshot({"request": question.request, "age_s": 0.5, **fields})
    inspection = opened.get_inspection(question)
    assert (inspection.answer, inspection.problem, inspection.age_s) == (answer, fields.get("problem", ""), 0.5)
    assert decode(encode(opened), Snapshot).inspections == (inspection,)


def test_a_stored_request_for_several_topics_answers_each_of_their_questions() -> None:
    request = {"topic": "size", "member": "db1", "includes_stop": True}
    opened = open_snapshot({"request": request, "cache": DEFAULT_CACHE, "disk": DEFAULT_DISK, "stop": STOP})
    kinds = questions.CacheQuestion, questions.DiskQuestion, questions.StopQuestion
    assert [opened.get_inspection(kind("db1")).answer for kind in kinds] == [DEFAULT_CACHE, DEFAULT_DISK, STOP]


@pytest.mark.parametrize("topic", ["oplog", "size"])
def test_an_answer_of_another_type_makes_the_snapshot_invalid(topic: str) -> None:
    assert open_snapshot({"request": {"topic": topic, "member": "db1"}, "answer": "text"}) is None
