"""The text output of the lab's test traffic."""

from console.cli.output.traffic import describe_failures, summarize_traffic

REPORT = {
    "requests": 2621,
    "failed": 1,
    "failed_by_balancer": {"lb1": 1},
    "last_failures": [],
    "acknowledged": 1717,
    "write_gap_max_since_reset_s": 0.6858,
    "lost": 0,
    "lost_ids": [],
}


def test_the_results_are_one_line_and_one_for_each_kind_of_failure() -> None:
    assert summarize_traffic(REPORT) == (
        "2621 requests, 1 failed; 1717 writes acknowledged, 0 lost; longest time without a write: 0.7 s"
    )
    assert list(describe_failures(REPORT)) == ["failed requests by load balancer: lb1 1"]


def test_a_failed_request_is_described_in_words() -> None:
    report = {"last_failures": [{"at_s": 1.5, "balancer": "lb2", "says": "POST /write: 503"}]}
    assert list(describe_failures(report)) == ["last failed requests: POST /write: 503 (through lb2)"]
