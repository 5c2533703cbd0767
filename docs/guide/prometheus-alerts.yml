# Example alert rules for Ryokan; see metrics.md. Every node reports the whole cluster, so the rules
# aggregate over `instance`. Give each cluster a job of its own, with a name that starts with "ryokan".
groups:
  - name: ryokan
    rules:
      - alert: RyokanUnreachable
        expr: max by (job) (up{job=~"ryokan.*"}) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Prometheus cannot scrape any node of {{ $labels.job }}

      - alert: RyokanNoQuorum
        expr: max by (job, id) (pve_up{id=~"cluster/.*"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.id }} has no quorum'

      - alert: RyokanNodeDown
        expr: min by (job, id) (pve_up{id=~"node/.*"}) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.id }} is offline, or cut off from another node'

      - alert: RyokanHaGuestFailed
        expr: max by (job, id) (pve_ha_state{state="error"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: HA has stopped trying to start {{ $labels.id }}

      - alert: RyokanStorageUnavailable
        expr: max by (job, id) (pve_up{id=~"storage/.*"}) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.id }} is not available'

      - alert: RyokanStorageAlmostFull
        # An iSCSI storage always reports its LUNs as used.
        expr: |
          max by (job, id) (pve_disk_usage_bytes{id=~"storage/.*"} / (pve_disk_size_bytes > 0)) > 0.9
          unless on (job, id) pve_storage_info{plugintype=~"iscsi|iscsidirect|nvmeof"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.id }} is {{ $value | humanizePercentage }} full'

      - alert: RyokanBackupTooOld
        # Two days, for daily backups. A guest that has never been backed up has the timestamp 0.
        expr: |
          time() - max by (job, id) (ryokan_backup_last_success_timestamp_seconds) > 2 * 86400
          unless on (job, id) pve_guest_info{template="1"}
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.id }} has no backup from the last two days'

      - alert: RyokanBackupFailed
        expr: max by (job, id) (ryokan_backup_last_failed) == 1
        labels: { severity: warning }
        annotations:
          summary: The last backup of {{ $labels.id }} failed

      - alert: RyokanHealthDanger
        expr: max by (job, finding) (ryokan_health_finding{severity="danger", muted="0"}) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Health finding {{ $labels.finding }}; run "ryokan doctor" for the remedy

      - alert: RyokanHealthWarning
        expr: max by (job, finding) (ryokan_health_finding{severity=~"warning|unknown", muted="0"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Health finding {{ $labels.finding }}; run "ryokan doctor" for the remedy
