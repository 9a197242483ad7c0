# Example alert rules for the metrics of `watchkeeper record`. They expect a scrape job named watchkeeper.
groups:
  - name: watchkeeper
    rules:
      - alert: WatchkeeperServiceFailing
        expr: max without (result) (watchkeeper_service{result=~"no|partly"}) == 1
        for: 30s  # longer than an election
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.operation }} fail"
      - alert: WatchkeeperCriticalFinding
        expr: watchkeeper_finding{severity="critical"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.code }} on {{ $labels.subject }}. Run `watchkeeper check`"
      - alert: WatchkeeperNodeNotUp
        expr: watchkeeper_node_health{health="up"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.node }} is down or does not answer"
      - alert: WatchkeeperNoRedundancy
        expr: watchkeeper_tolerated_losses < 1
        for: 30m  # longer than usual maintenance
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }}: the next loss in the tier {{ $labels.tier }} causes an outage"
      - alert: WatchkeeperRepeatedElections
        expr: changes(watchkeeper_replica_set_term[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $value }} elections in 30 minutes. Run `watchkeeper timeline`"
      - alert: WatchkeeperNotRecording
        expr: time() - watchkeeper_recording_timestamp_seconds > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }}: nothing is recorded. Read the log of the recorder"
      - alert: WatchkeeperRecorderDown
        expr: up{job="watchkeeper"} == 0 or absent(up{job="watchkeeper"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The recorder does not answer, so the state of its cluster is unknown"
