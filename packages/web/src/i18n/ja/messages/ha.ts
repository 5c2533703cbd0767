/** Japanese messages about high availability. */
export const ha = {
  'ha.deleteUnmanaged': '「{0}」は HA で管理されていないため削除できません。',
  'ha.adviceNoCluster': 'このノードはクラスタに参加していないため、ゲストを別のノードで起動できません',
  'ha.adviceOnlyNode': 'クラスタには、このゲストを実行できるほかのノードがありません',
  'ha.adviceNoTarget': 'ほかのノードではこのゲストを実行できません: {0}',
  'ha.adviceNoWitness':
    'クラスタにウィットネスがないため、投票権を持つのはノード「{0}」だけです。このノードに障害が発生するとフェイルオーバーは行われず、もう一方のノードの HA ゲストも動作しなくなります。「pvecm qdevice setup」でウィットネスを追加するか、3 台目のノードを追加してください',
  'ha.adviceOneLink':
    'ノード間のネットワークは 1 つだけです。障害が起きると、すべてのノードが高可用性 (HA) のゲストを凍結または停止します。2 つ目のネットワーク (link1) を用意すると避けられます。',
  'ha.adviceAcceptOneLink':
    '2 つ目のネットワークを用意するか、ha-manager crm-command arm-ha --accept-single-link 1 を実行するまで、HA はゲストを起動しません。',
  'ha.adviceReset':
    'ゲスト {0} から共有ストレージへの書き込みは保留できません。クラスタと {1} 秒間通信できないと、ノードはすべてのゲストとともにリセットされ、フェイルオーバーはそれを待ってから行われます。この時間は、データセンターのオプション ha の reset-deadline で設定できます。',
  'ha.diskNotFenced':
    'ほかのノードからディスク「{0}」へのアクセスを遮断できなかったため、まだ書き込まれるおそれがあります。Ceph が応答していることと、ストレージのユーザーに mon の権限 profile rbd があることを確認してください。原因: {1}',
  'ha.lunNotFenced': 'ディスク「{0}」には、ほかのノードがまだ書き込むおそれがあります。原因: {1}',
  'ha.oneLink':
    'ノード間のネットワークは 1 つだけです。障害が起きると、すべてのノードが HA ゲストを凍結または停止します。2 つ目のネットワークを用意するか (各ノードで pvecm links --link1 アドレス)、ha-manager crm-command arm-ha --accept-single-link 1 で同意してください。',
  'ha.guardStays': 'このノードの HA ゲストを監視するプロセスは、今は終了できません',
  'ha.needsQuorum':
    'クラスタにクォーラムがないため、without-quorum オプションを指定しても {0} {1} は起動できません。このゲストは高可用性 (HA) の対象で、ほかのノードがいつでも引き継ぐ可能性があります。クォーラムを回復してください。ほかのノードの電源を今後入れない場合は、このノードで「pvecm leave --force」を実行してから、もう一度起動してください。',
  'ha.noControlGroup':
    '{0} {1} は高可用性 (HA) の対象ですが、このノードには確実に停止するためのcgroupがありません',
  'ha.noGuard': 'このノードでは HA ゲストを保護できません: {0}',
  'ha.noWatchdog':
    'このノードにはウォッチドッグがないため、HA ゲストを実行できません。ハードウェアのドライバか softdog モジュールを読み込んでください。',
  'ha.notProtected':
    '{0} {1} は高可用性 (HA) の対象です。起動できるのは、このノードがクラスタの過半数と通信でき、ウォッチドッグが動作している間だけです。ノードの状態は ha-manager status で確認できます。',
  'ha.ruleContradiction': 'ルール「{0}」と矛盾しています',
  'ha.ruleIncomplete': 'ノードとリソースが 1 つ以上必要です',
  'ha.ruleNodes': 'ノードのルールがあるため、満たすことができません',
  'ha.ruleOneResource': 'リソースが 2 つ以上必要です',
  'ha.rulePriorities': 'ルール「{0}」で、対象リソースのノードに異なる優先度が設定されています',
  'ha.ruleSameResource': 'ルール「{0}」も、同じリソースのノードを指定しています',
  'ha.ruleTooFewNodes':
    '{0} 個のリソースを別々のノードに分けるルールですが、クラスタのノードは {1} 台だけです',
  'ha.takenOver': 'ゲスト {0} は、変更されたか、別のノードに引き継がれたところです。再試行してください。',
  'ha.testWithTasks':
    'テストではこのノードがリセットされます。実行中のタスクが終了するまで待ってください: {0}',
  'ha.testWithGuests':
    'テストではこのノードがリセットされます。先にゲストをシャットダウンするか、マイグレーションしてください: {0}',
  'ha.watchdogNotArmed':
    'ウォッチドッグ「{0}」を起動できませんでした: {1}。使用中のプログラムがあれば停止するか、ryokan up --watchdog NAME で別のものを選択してください。',
  'ha.watchdogUntested':
    'ノード「{1}」のウォッチドッグ「{0}」は一度もテストされていないため、このノードでは HA ゲストを実行できません。pvenode test-watchdog を実行すると、ノードを 1 回リセットして動作を確認します。',
  'ha.foreignOption': '種類「{0}」のルールには使用できません',
  'ha.groupInUse': 'HA グループ「{0}」はリソース「{1}」で使用されています',
  'ha.groupsAreRules':
    'HA グループはルールに置き換えられました。代わりに、種類が node-affinity のルールを作成してください。',
  'ha.isDisarmed': '高可用性 (HA) が無効化されています',
  'ha.isIgnored': '要求された状態が ignored です',
  'ha.moveAgainstRule':
    '「{0}」をノード「{1}」にマイグレーションできません。厳格なルールで許可されていません。',
  'ha.moveMeetsOpponent':
    '「{0}」をノード「{1}」にマイグレーションできません。ルールにより {2} とは別のノードで実行する必要があります。',
  'ha.noGroup': 'HA グループ「{0}」は存在しません',
  'ha.noGuest': 'クラスタにゲスト「{0}」が見つかりません',
  'ha.noNodeLeft': 'オンラインのノードがほかにありません',
  'ha.noQuorumLeft': 'このノードがないと、残りのノードはクォーラムを満たせません',
  'ha.noResource': 'リソース「{0}」は存在しません',
  'ha.noRule': 'HA ルール「{0}」は存在しません',
  'ha.notInError': '「{0}」はエラー状態ではないため、再試行の必要はありません',
  'ha.retryTimeout':
    'HA マネージャが「{0}」のエラーをまだ解除していません。1 分ほど待ってから再試行してください',
  'ha.notManaged': 'HA リソースではありません',
  'ha.notRequested': '要求された状態が {0} です',
  'ha.refusedByObstacle': '{0}: {1}',
  'ha.requestsMigration': 'ゲスト {0} をノード {1} にマイグレーションするよう HA に要求しています',
  'ha.requestsStart': 'ゲスト {0} を起動するよう HA に要求しています',
  'ha.requestsStop': 'ゲスト {0} を停止するよう HA に要求しています',
  'ha.rebalances': 'ゲスト {0} をノード「{1}」にマイグレーションしています',
  'ha.resourceExists': 'リソース ID「{0}」はすでに定義されています',
  'ha.ruleExists': 'HA ルール「{0}」はすでに定義されています',
  'ha.wrongType': '「{0}」は別の種類です',
  'ha.inUse':
    'ゲスト {0} を削除できません。HA リソースとして使用されています。purge を指定すると、リソースも削除されます。',
  'ha.agentDown': 'ノード「{0}」の HA エージェントが応答しません',
  'ha.diskFailed': 'ノード「{0}」のシステムディスクが故障しました',
  'ha.diskFailedAdvice':
    'HA は、そのノードで動作中のゲストには手を加えず、それ以外のゲストを復旧します。ゲストの作業内容を保存してから「{0}」を実行してほかのノードで再起動し、ディスクを交換してください。レプリケーション対象のゲストは最後のレプリケーション以降の書き込みを失うため、先に別の場所へコピーしてください。',
  'ha.fencedByUser': '管理者がノード「{0}」をフェンシングしました',
  'ha.fencedByUserAdvice':
    'HA は、そのノードのゲストをほかのノードで復旧します。再び HA ゲストを実行するには、ノードを再起動してください。',
  'ha.resignationWarning': '{0}。{1}',
  'ha.notFenced': 'ノード「{0}」をフェンシングしませんでした: {1}',
  'ha.fenceNoOthers': 'ゲストを引き継げるノードがほかにありません',
  'ha.fenceNeedsUpgrade':
    '以前のリリースで動作しているノードがあります。代わりにノードの電源を切ってください',
  'ha.fenceNoHeartbeats':
    'ハートビートが届いていません。保護されたゲストがないか、HA が自動的にフェンシングします。ゲストが何を待っているかは「ha-manager status」で確認できます',
  'ha.fenceUnconfirmed': 'ノードから指示の確認がありません。代わりにノードの電源を切ってください',
  'ha.isStopping': 'ノードはクォーラムのない状態でシャットダウンを開始しました。再起動してください',
  'ha.isUnwatched':
    'ノード「{0}」の HA エージェントが応答しないため、ゲストが停止しても再起動されません。そのノードで Ryokan を起動してください。',
  'ha.moveFailed':
    'ノード「{0}」へのマイグレーションに失敗しました。原因はマイグレーションタスクのログで確認できます。',
  'ha.requestUnfinished':
    'HA は要求を実行していません (状態: {0}、ノード「{1}」)。ha-manager status で確認してください。',
  'ha.noBridge': 'ノード「{0}」にブリッジ「{1}」がありません',
  'ha.noCpuFlag': 'ノード「{0}」のプロセッサに機能「{1}」がありません',
  'ha.noDevice': 'ノード「{0}」にデバイス「{1}」がありません',
  'ha.pendingProblem': '起動すると保留中の変更が適用され、次の問題が生じます: {0}',
  'ha.startRefused': 'ノード「{0}」では起動できません: {1}',
  'ha.hookRefused': 'フックスクリプト「{0}」が、root@pam の承認した内容と異なります',
  'ha.finalRunMissed':
    'ノード「{1}」で Ryokan が応答しなかったため、ゲスト {0} はシャットダウン後にレプリケーションされませんでした。ゲストはこのノードの復帰を待ちます。ノードを起動してください',
  'ha.pathMissing': '「{0}」が存在しません',
  'ha.optionsUnused': 'HA は次のオプションを使用しません: {0}',
  'ha.optionsUnmet':
    'HA は次のオプションを適用せずに要求を実行します: {0}。適用するには、先にゲストの要求された状態を「ignored」にしてください',
  'ha.noSnippet': 'ノード「{0}」にスニペット「{1}」がありません',
  'ha.tooLittleMemory': '{0} MiB のメモリが必要ですが、ノード「{1}」には {2} MiB しかありません',
  'ha.storageInactive': 'ストレージ「{0}」はノード「{1}」でアクティブではありません',
  'ha.mappingWithoutNode': 'デバイス {1} のマッピング「{0}」に、ノード「{2}」のエントリがありません',
  'ha.usesNodeDevice': 'ノード「{1}」のデバイス {0} を使用しています',
  'ha.localDisk': 'ディスク {0} は、共有されていないストレージ「{1}」にあります',
  'ha.noStorage': 'ノード「{0}」には、ディスク {2} のストレージ「{1}」がありません',
  'ha.localDisc':
    'ドライブ {1} のメディア「{0}」は、共有されていないストレージにあります。先に取り出してください。',
  'ha.permanentLock':
    'ロックされているため ({0})、ディスクが不完全な可能性があります。ノード「{1}」で処理が完了するのを待つか、ディスクを確認してから、そのノードで {2} を実行してください。',
  'ha.freezeReason': 'ノード「{0}」がクラスタの過半数と通信できなくなりました。',
  'ha.isFrozen': 'ノード「{0}」が復帰するまで、HA は操作を保留しています',
  'ha.inMaintenance': 'ノード「{0}」はメンテナンスモードです',
  'ha.isMounted':
    'ボリュームがノード「{0}」でマウントされています。そのノードで「pct unmount {1}」を実行してください',
  'ha.isShuttingDown': 'ノード「{0}」はシャットダウン中または再起動中です',
  'ha.forbiddenByRule': 'ルールで禁止されています',
  'ha.meetsOpponent': '{0} とは同じノードで実行できません',
  'ha.companionBlocked': '同じノードで実行する必要がある {0} を実行できません: {1}',
  'ha.inErrorState':
    '「{0}」は error 状態です。原因を取り除き、ha-manager set {1} --state disabled を実行してから、もう一度起動してください。',
  'ha.cannotAttach':
    'このノードが保護されていない間は、HA ゲスト {0} のディスクを開けません。ha-manager status でノードの状態を確認してから、もう一度実行してください。',
  'ha.fenceBlocked':
    '次のノードからハートビートが届かないため、ノード「{0}」をフェンシングできません: {1}。これらのノードで Ryokan を起動してください。ゲストのノードの電源が切れている場合は、pvecm recover-guests も使えます',
  'ha.notGuarded': 'ノード「{0}」のウォッチドッグは、このゲストをまだ監視していません',
  'ha.ownerLeft':
    'このゲストのノード「{0}」は、クラスタに属していません。ゲストがそのノードとともにクラスタを離れた場合は、ha-manager remove {1} を実行してください。ノードの電源が切れている場合は、pvecm recover-guests {2} --powered-off 1 を実行してください',
  'ha.strandedOnNode': 'ノード「{0}」はオフラインで、起動できるノードがほかにありません ({1})',
  'ha.noNodeFree': '実行できるノードは、ほかのゲストが使用します',
  'ha.isQueued': 'HA マネージャがまだ登録していません',
  'ha.noQuorum': 'このノードにはクォーラムがありません',
  'ha.requestRefused': 'HA は「{0}」に対する要求を実行できません: {1}',
  'ha.wouldWake':
    "VM {0} は HA が再び起動するため、休止状態にできません。先に 'ha-manager set vm:{1} --state ignored' を実行してください",
  'ha.alreadyOnNode': 'すでにノード「{0}」にあります',
  'ha.nodeOffline': 'ノード「{0}」はオフラインです',
  'ha.armFirst': '高可用性 (HA) が無効化されています。ha-manager crm-command arm-ha で有効にしてください。',
  'ha.isTemplate': 'テンプレートです。クローンを作成し、そのクローンを起動してください',
  'ha.isLocked': 'ロックされています ({0})',
  'ha.waitsForOwnDisks': '停止中で、最新のデータはノード「{0}」にあります',
};
