/** Japanese messages about standby jobs, failovers and planned switches. */
export const standby = {
  'standby.activated': '{0} {1} はこのサイトでアクティブになりました。データは {2} 時点のものです',
  'standby.activatedOriginal':
    '{0} {1} はこのサイトでアクティブになりました。データはロックされた {2} 時点のものです。それ以降のバックアップは受信していません',
  'standby.activeWithLaterData':
    'ゲスト {0} は、それより新しいデータですでにフェイルオーバーしています。過去の時点に戻すには、現在のデータが必要ならバックアップしてからゲストを削除し、コマンドを再実行してください。または、--guests で対象から外してください。',
  'standby.applied': '{0} {1} を「{2}」の状態にしました',
  'standby.comparing': '既存のデータを調べるため「{0}」を読み取っています',
  'standby.conflict':
    'このサイトのゲスト {0} は同じゲストですが、ロックされていないか別のスタンバイジョブに属しているため、上書きしません。このゲストを引き渡すか削除するか、このジョブの対象から除外してください。',
  'standby.damagedBackup':
    '「{0}」は読み取れないか検証に失敗しているため、スキップします。ゲストをもう一度バックアップしてください',
  'standby.factsUnreadable': 'ゲスト {0} のプールと転送ポートを「{1}」から読み取れません: {2}',
  'standby.failbackDone': 'すべてのゲストがサイト「{0}」から戻りました',
  'standby.failbackNotGranted':
    'サイト「{0}」にはフェイルバックできるゲストがありません。そのサイトで「ryokan site invite NAME --failback 1」を実行し、表示されたコードを --pairing-code で指定してください。',
  'standby.failbackOnNode': 'ノード「{0}」がゲストを戻しています',
  'standby.failoverFailed':
    '次のゲストはこのサイトで実行されていません: {0}。ログで原因を確認して取り除き、コマンドを再実行してください。',
  'standby.forgotten': 'このゲストはジョブ「{0}」の登録から外れています。',
  'standby.futureBackup': '「{0}」は日時が未来のため、スキップします。両方のサイトの時刻を確認してください',
  'standby.guestMoved':
    'ゲスト {0} はノード「{1}」にありますが、そのスタンバイジョブはノード「{2}」で実行されます。ゲストをジョブのノードにマイグレーションするか、ノードごとにジョブを作成して --vmid でゲストを選択してください。',
  'standby.healthChanged': 'スタンバイ {0} のデータの大部分が、2 つのバックアップの間で変更されています。',
  'standby.healthChangedEvidence': '「{1}」で {0} % が変更されました',
  'standby.healthChangedRemedy':
    'メインサイトのゲストがランサムウェアに感染していないか確認してください。そのバックアップの直前のリカバリポイントは 14 日間保持されます。',
  'standby.healthDamaged': 'スタンバイジョブ「{0}」の記録を読み取れません。',
  'standby.healthFailed': 'スタンバイ {0} の前回の更新に失敗しました。',
  'standby.healthFailedRemedy': '原因を取り除いてから、「ryokan standby update {0}」を実行してください。',
  'standby.healthOld': 'スタンバイ {0} の最新のリカバリポイントが古すぎます。',
  'standby.healthOldRemedy':
    'メインサイトのバックアップジョブを確認するか、スタンバイジョブ「{0}」の「max-age」を大きくしてください。存在しなくなったゲストは除外してください。',
  'standby.healthSilent':
    'スタンバイジョブ「{0}」が取得元のバックアップの一部または全部を取得できていません。',
  'standby.healthSilentRemedy':
    'メインサイトとそのバックアップジョブ、およびサイト間の接続を確認してください。サイトが失われた場合は、フェイルオーバーしてください。',
  'standby.invalidDocument':
    'バックアップ内のファイル「{0}」は大きすぎるか、テキストファイルではありません。',
  'standby.invalidVolume':
    'バックアップ内のボリューム「{0}」はこのサイトでは使用できません。取得元で修正してください。',
  'standby.isFollowed':
    '{0} {1} は、別のサイトにあるゲストのスタンバイ、またはロックされた元のゲストです。クローンを使用するか、先に「ryokan standby unlock {2}」を実行してください。',
  'standby.isLockedOriginal':
    '{0} {1} は別のサイトに引き継がれたため、ロックされています。「ryokan standby failback」で戻してください。そのサイトで実行されていない場合は、「ryokan standby unlock {2}」でロックを解除することもできます。',
  'standby.isStandby':
    '{0} {1} は別のサイトにあるゲストのスタンバイであるため、起動できません。そのサイトから引き継ぐには、「ryokan standby failover {2} --guests {3}」を実行してください。',
  'standby.jobBusy':
    'スタンバイジョブ「{0}」は実行中です ({1})。そのタスクを停止するか、終了するまで待ってください。',
  'standby.leftAsItIs': '{0} {1} はすでに引き継ぎ済みのため、実行中または停止中のままにします',
  'standby.leftDeleted':
    '{0} {1} は相手のサイトで削除されていたため、起動しません。必要であれば起動し、不要であれば削除してください',
  'standby.leftStopped': '{0} {1} は相手のサイトで停止していたため、起動しません',
  'standby.newVolumes': '既存のボリュームを更新できないため、スタンバイに新しいボリュームを作成します',
  'standby.newestDamaged':
    '「{0}」が破損しているため、古いリカバリポイントを残します。正常なポイントを受信した後に削除します。',
  'standby.newestUnchecked': '「{0}」を確認できなかったため、古いリカバリポイントを残します: {1}',
  'standby.noBackupAtSite':
    'サイト「{0}」は次のゲストのバックアップを共有していません: {1}。そのサイトでバックアップしてから、コマンドを再実行してください。',
  'standby.noBridge':
    'このノードにブリッジ「{1}」がないため、ゲスト {0} は起動できない状態です。ブリッジを作成するか、ジョブ「{2}」の「bridge」または「network-map」を設定してください。',
  'standby.noFinalBackup': 'メインサイトからゲスト {0} の最終バックアップが通知されていません。',
  'standby.noGuests':
    'スタンバイジョブ「{0}」にはまだゲストがありません。先に「ryokan standby update {1}」を実行してください。',
  'standby.noPoint':
    'ゲスト {0} にはその時点のリカバリポイントがありません。より後の時刻を選ぶか、--guests でこのゲストを対象から外してください。',
  'standby.noSuchGuest':
    'スタンバイジョブ「{0}」にゲスト {1} はありません。ゲストの一覧は「ryokan standby guests {2}」で確認できます。',
  'standby.notAtSite': 'サイト「{0}」に次のゲストがありません: {1}。--guests で対象から外してください。',
  'standby.notMarked': 'ゲスト {0} はスタンバイでも、ロック中の元ゲストでもありません。',
  'standby.notOffered': 'サイト「{0}」は、次のゲストのフェイルバックを許可していません: {1}',
  'standby.notPaired':
    'メインサイトはこのサイトとペアリングされていません。これらのゲストがメインサイトで実行されていないことを確認してください',
  'standby.notReceived': '「{0}」を受信できませんでした: {1}',
  'standby.notRemovable': '「{0}」はスタンバイジョブの省略可能な設定ではありません。',
  'standby.nothingLeft': 'フェイルバックするゲストは残っていません',
  'standby.omitted':
    '{0} {1} には、取得元の次のオプションまたはボリュームの一部または全部が引き継がれていません: {2}。必要な場合は、このサイトで設定してください',
  'standby.originalIsNewer':
    'ゲスト {0} には、ディスクの内容より新しいリカバリポイントがありません。現在の状態で起動するには、「ryokan standby unlock {1}」を実行してください。',
  'standby.originalKept':
    '保護されたバックアップ「{0}」に {1} {2} の以前のディスクを保存しました。不要になったら削除してください',
  'standby.otherGuest':
    'バックアップ「{0}」は、これまでのバックアップとは別のゲストのものです。意図してゲストを置き換えた場合は、「ryokan standby forget {1} {2}」を実行してください。',
  'standby.otherNode':
    'スタンバイジョブ「{0}」はノード「{1}」で実行されます。--node {2} を付けてください。そのノードが失われた場合は、そのゲストをこのノードに復旧してから「ryokan standby set {3} --node {4}」を実行してください。',
  'standby.ownVolumeKept':
    'ゲスト {1} の {0} のデータは相手のサイトに届いていなかったため、元のボリューム「{2}」をそのまま使います。相手のサイトで書き込まれたデータは、未使用ディスク「{3}」にあります',
  'standby.pointNotRemoved': 'リカバリポイント「{0}」を削除できませんでした: {1}',
  'standby.pointRemoved': 'リカバリポイント「{0}」を削除しました',
  'standby.pointsKept':
    '次の保護されたリカバリポイントは、別のジョブに引き継がれるか、手動で削除するまで残ります: {0}',
  'standby.pointsNeedDatastore':
    'リカバリポイントには重複排除バックアップ用のストレージが必要です。「{0}」で「deduplicate」を設定するか、別のストレージを選択してください。',
  'standby.pointsOnSource': '取得元は読み取り専用のため、リカバリポイントには別のストレージが必要です。',
  'standby.keyNotInherited':
    'このサイトでのゲスト {0} のバックアップは、保存先のストレージに「encryption-key」を設定するまで暗号化されません: {1}',
  'standby.poolJoined': 'ゲスト {0} をプール「{1}」に追加しました',
  'standby.poolNotJoined': 'ゲスト {0} をプール「{1}」に追加できませんでした: {2}',
  'standby.portChanged':
    'ポート {0} はこのサイトで使用中のため、ゲスト {1} には代わりにポート {2} を割り当てました',
  'standby.portForwarded': 'ポート {0} をゲスト {1} に転送します',
  'standby.portNotForwarded': 'ポート {0} をゲスト {1} に転送できません: {2}',
  'standby.privileged':
    'このコンテナは特権コンテナであるため、メインサイトがこれを通じてこのノードを乗っ取る可能性があります。そのサイトを信頼できる場合は、「ryokan standby set {0} --allow-privileged 1」を実行してください。',
  'standby.privilegedNeedsRoot': 'スタンバイジョブで特権コンテナを対象にできるのは root@pam だけです。',
  'standby.received': '「{0}」を「{1}」として受信しました (読み取り量: {2})',
  'standby.receiving': '「{0}」を受信しています',
  'standby.lockedAtMainSite':
    '次のゲストはフェイルオーバーしていませんが、サイト「{0}」でロックされている可能性があります: {1}。フェイルオーバーを再実行するか、そのサイトで「ryokan standby unlock VMID」を実行してください',
  'standby.runsTwice':
    'サイト「{0}」で次のゲストが停止していません: {1}。そのサイトで一時停止したことを確認してください',
  'standby.siteSilent': 'サイト「{0}」が応答しません ({1})。フェイルオーバーは、サイトの復旧後に通知されます',
  'standby.sourceEmpty': 'ストレージ「{0}」に、選択したゲストの重複排除バックアップがありません。',
  'standby.sourceLacks': 'ストレージ「{0}」に、次のゲストの重複排除バックアップがありません: {1}',
  'standby.sourceUnreadable': 'ストレージ「{0}」の一覧を取得できません: {1}',
  'standby.sourceVmidChanged':
    'スタンバイ {0} のゲストは、取得元での VMID が {1} に変わりました。「{2}」は新しいゲストのものです。「ryokan standby set {3}」で、変更後の VMID を対象に加えてください。',
  'standby.staying': 'サイト「{0}」の次のゲストは、そのサイトで実行を続けます: {1}',
  'standby.stillRunning':
    'サイト「{0}」で次のゲストがまだ実行されています: {1}。データを失わずに移すには「ryokan standby switch {2}」を実行してください。--force 1 を付けると、そのサイトのゲストは一時停止します。',
  'standby.switchNeedsSite':
    '取得元「{0}」はペアリング済みのサイトではありません。取得元でゲストをシャットダウンしてバックアップしてから、「ryokan standby failover {1} --update 1」を実行してください。',
  'standby.switchUnfinished':
    'ゲストはメインサイトで停止し、ロックされています。切り替えを再実行するか、メインサイトで各ゲストに「ryokan standby unlock」を実行してください',
  'standby.tooManyGuests':
    '1 つのスタンバイジョブで扱えるゲストは {0} 台までです。対象のゲストを減らしてください。',
  'standby.triesEarlierPoint': '「{0}」を使用できないため、それより前のリカバリポイントを試します: {1}',
  'standby.unlocked': '{0} {1} をこのサイトで起動できるようになりました',
  'standby.updateFailed': '更新が完了していません: {0}',
  'standby.volumesLost': '{0} {1} の次のボリュームは存在しません: {2}',
  'standby.waitsForUpdate': 'このジョブの実行中のタスクが終了するのを待っています ({0})',
};
