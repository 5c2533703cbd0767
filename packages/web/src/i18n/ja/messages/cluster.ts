/** Japanese messages about the cluster and its configuration. */
export const cluster = {
  'cluster.alreadyMember': 'このノードはすでにクラスタに参加しています。',
  'cluster.applicantTooOld':
    'ノード「{0}」のバージョンは古く、このクラスタのゲストを起動できません。アップグレードしてから、もう一度参加させてください。',
  'cluster.badJoinToken':
    '参加トークンが正しくないか、有効期限が切れています。クラスタのノードで pvecm token を実行し、新しいトークンを発行してください。',
  'cluster.clocksDiffer':
    'ノード「{0}」と「{1}」の時刻が {2} 秒ずれています。両方のノードの時刻を同期してください。',
  'cluster.badPass': 'ほかのノードからのリクエストが認証されていません。',
  'cluster.documentTooLarge': 'etcd の設定ドキュメントが大きすぎるため、読み取れません。',
  'cluster.etcdDamages':
    'etcd {0} にはデータを失う不具合があります。3.4.21、3.5.6 以降をインストールしてください。',
  'cluster.etcdMissing':
    'クラスタには etcd が必要です。apt-get install etcd-server でインストールしてください。',
  'cluster.exists': 'この etcd には、すでにクラスタの設定があります。',
  'cluster.fingerprintNeeded':
    '{0} の証明書を検証できません ({1})。フィンガープリントを指定してください。そのノードで pvecm token を実行すると表示されます。',
  'cluster.foreignNode':
    '参加できるのは、同じバージョンの Ryokan のノードだけです。新しいノードで pvecm add を実行してください。',
  'cluster.joinNeedsToken':
    'そのノードの root@pam には二要素認証が設定されています。--otp でワンタイムコードを指定するか、そのノードで pvecm token を実行し、トークンを使用して参加してください。',
  'cluster.joinRefused': 'クラスタへの参加が拒否されました: {0}',
  'cluster.needsLogin': 'そのノードの root@pam のパスワードか、参加トークンを指定してください',
  'cluster.noGeneration': 'この etcd には Ryokan クラスタの設定がありません。',
  'cluster.locked':
    '「{0}」をロックできません。ノード「{1}」が変更中です。1 分ほど待ってから再試行してください。',
  'cluster.lockLost': 'ロック「{0}」を更新できませんでした。このノードとクラスタの接続を確認してください。',
  'cluster.noSuchNode': 'ノード「{0}」は存在しません。',
  'cluster.nodeExists':
    'ノード「{0}」は、すでにクラスタにあります。以前のこのマシンの登録であれば、先に pvecm delnode {1} で削除してください。',
  'cluster.nodeUnreachable': '{0}:{1} のノードに接続できません: {2}',
  'cluster.lostQuorum':
    'クラスタにクォーラムがないため、設定を変更できません。ノード間のネットワークを確認してください。',
  'cluster.lostNodes':
    'クラスタにクォーラムがないため、設定を変更できません。次のノードを起動するか、ネットワーク接続を復旧してください: {0}',
  'cluster.notMember':
    'このノードはクラスタに参加していません。pvecm create NAME でクラスタを作成してください。',
  'cluster.removeSelf':
    'ノード自身を削除することはできません。クラスタの別のノードで実行するか、このノードで pvecm leave を実行して単独で動作させてください。',
  'cluster.mixedEndpoints':
    'etcd のエンドポイントを 1 つ以上指定してください。http と https は混在できません。',
  'cluster.badEndpoint': '「{0}」は etcd のエンドポイントとして正しくありません。例: https://10.0.0.1:2379',
  'cluster.noQuorum':
    'クラスタの設定ストアが応答しないか、クォーラムがありません ({0})。過半数のクラスタノードがオンラインか確認してください。',
  'cluster.historyDamaged': 'etcd の履歴の項目が破損しています: {0}',
  'cluster.tooManyOperations':
    'この変更は {0} 個のドキュメントが対象で、etcd の操作が {1} 個必要ですが、上限は {2} 個です。変更を分けてください。',
  'cluster.changeTooLarge':
    '変更が、etcd が一度に受け付ける {0} を超えています。テキストを短くしてください。',
  'cluster.changeSize':
    '変更は履歴の項目を含めて {0} になり、etcd が一度に受け付ける {1} を超えています。テキストを短くしてください。',
  'cluster.notYetVisible':
    '変更は保存されましたが (リビジョン {0})、{1} ミリ秒以内にこのノードに反映されませんでした。etcd への接続が回復するまで、以前の状態が表示されます。',
  'cluster.etcdRefused': 'etcd がリクエストを拒否しました: {0}',
  'cluster.creating': 'クラスタ「{0}」をノード「{1}」({2}) で作成しています',
  'cluster.created': 'このノードの設定がクラスタの設定になりました',
  'cluster.recoverSameNode': '「{0}」のゲストは、すでにこのノードにあります。',
  'cluster.recoverNoGuests': 'ノード「{0}」にゲストはありません。',
  'cluster.recoverNodeAnswers':
    'ノード「{0}」は応答しているため、電源が切れていません。ゲストをマイグレーションするか、先にノードの電源を切ってください。',
  'cluster.recoverLocalDisk':
    'ディスク {0} が、ノード「{2}」の共有されていないストレージ「{1}」にあります。ゲストをバックアップからリストアしてください。',
  'cluster.recoverStorageOffline': 'ディスク {1} があるストレージ「{0}」は、このノードで使用できません。',
  'cluster.recoverUnconfirmed':
    'ノード「{0}」の電源が切れていることを確認し、このオプションを指定してください。',
  'cluster.cannotLeave':
    'クラスタのほかのノードが離脱を受け付けませんでした: {0}。ほかのノードをもう使用しない場合は、pvecm leave --force を実行してください。',
  'cluster.removalGoesOn':
    '「{0}」を削除しています。先に別のノードへ投票権を移すため、時間がかかっています。完了したかどうかは pvecm status で確認できます。',
  'cluster.olderCluster':
    'クラスタの Ryokan が古いリリースのため、このノードは参加できません。先にクラスタのノードを 1 台ずつアップグレードしてください。',
  'cluster.unknownName': '「{0}」に対応するアドレスがありません。',
  'cluster.upgradeFirst': '別のノードが参加する前に、次のノードの Ryokan をアップグレードしてください: {0}',
  'cluster.wasRemoved':
    'このノードはクラスタから削除されたため、変更できません。pvecm leave を実行すると、ゲストとともに単独で動作します。pvecm add ADDRESS を実行すると、クラスタに再び参加します。',
  'cluster.witnessExists':
    'クラスタにはすでにウィットネス「{0}」があります。先に pvecm delnode {1} で削除してください。',
  'join.blocked': 'このノードはまだ参加できません。設定は変更していません。{0}',
  'join.broadAccess': '「{0}」へのアクセス権は、クラスタ全体で有効になるため引き継がれません。',
  'join.conflicts':
    'このノードとクラスタの設定が競合しています。設定は変更していません。{0}。このとおりに変更して参加するには、--resolve 1 を追加してください。',
  'join.haResources':
    "HA リソースは引き継がれません。参加後に 'ha-manager add' でゲストを追加し直してください",
  'join.firewall': 'このノードのデータセンターのファイアウォールは、クラスタのものに置き換わります。',
  'join.group': 'グループ「{0}」は両方にあります。このノードのグループの名前は「{1}」になります。',
  'join.guest': 'VMID {0} ({1}) はノード「{2}」で使用中です。このノードのゲストの VMID は {3} になります。',
  'join.job': 'ジョブ「{0}」は、クラスタでは別のジョブです。このノードのジョブの名前は「{1}」になります。',
  'join.list': '{0} {1}',
  'join.nameOfWitness':
    'クラスタのウィットネスの名前が、このノードと同じ「{0}」です。ウィットネスを削除するか、このノードの名前を変更してください。',
  'join.nothing': '',
  'join.pool': 'プール「{0}」は両方にあります。両方のゲストが 1 つのプールに入ります。',
  'join.role': 'ロール「{0}」の権限が、クラスタでは異なります。このノードのロールの名前は「{1}」になります。',
  'join.diskKeyTaken':
    'クラスタには VMID {0} の別のディスク暗号化キーがあります。クラスタで一度も使われていない VMID にゲストをクローンし、元のゲストを削除してから、もう一度参加してください。',
  'join.runningGuest':
    'VMID {0} ({1}) はノード「{2}」で使用中で、このノードのゲストは実行中です。別の VMID に変更できるよう、シャットダウンしてください。',
  'join.storage':
    'ストレージ「{0}」は、クラスタでは別のストレージです。このノードのストレージの名前は「{1}」になります。',
  'join.user':
    'ユーザー「{0}」は両方にあります。クラスタのアカウントのパスワードとアクセス権が有効になります。',
  'preflight.address': 'アドレス: ほかのノードは {0} でこのノードに接続します。',
  'preflight.back': '接続: 「{0}」からこのマシンに接続できます。',
  'preflight.clock': '時刻: 差は {0} 秒です。',
  'preflight.clockDiffers':
    '時刻: クラスタとの差が {0} 秒あります。両方で時刻同期 (chrony) を設定してください。',
  'preflight.disk': 'ディスク: 書き込みは {0} ミリ秒以内に確定します。',
  'preflight.blocked': '何も変更していません。{0}',
  'preflight.etcd': 'etcd: バージョン {0}',
  'preflight.firstVote':
    '票: 1 票です。ノードを 2 台、または 1 台とウィットネスを追加すると、どの 1 台の障害にも耐えられます。',
  'preflight.foreignAddress': 'アドレス: このマシンに {0} はありません。',
  'preflight.guestsStay':
    'ゲスト: 「{1}」のゲスト {0} 台の設定はクラスタに残ります。このノードの電源が切れていれば、別のノードで pvecm recover-guests {2} を実行すると、共有ストレージ上のゲストを引き継げます。',
  'preflight.lastNode': '票: 最後のノードのため、クラスタはなくなります。',
  'preflight.notListening':
    'アドレス: このノードの API は {0} だけで応答するため、ほかのノードは {1} で接続できません。--listen 0.0.0.0 を付けて起動し直してください。',
  'preflight.oneVote':
    '票: 変更後は「{0}」の 1 票だけになり、このノードに障害が起きると変更できなくなります。ノードまたはウィットネスを追加してください。ウィットネスの追加方法は pvecm qdevice setup で表示されます。',
  'preflight.portInUse':
    'アドレス: クラスタに必要な {1} のポート {0} が使用中です。使用しているプログラムを停止してください。別の etcd の可能性があります。',
  'preflight.sharedDisks':
    'ゲスト: {0} のディスクは共有ストレージにあり、クラスタが同じ名前を別のゲストに使用する可能性があります。先にローカルストレージに移動してください。',
  'preflight.stillOn':
    'ノード: 「{0}」は動作しています。ゲストはそこで動き続けますが、設定は変更できなくなります。ゲストと一緒に離脱させる場合は、そのノードで pvecm leave を実行してください。',
  'preflight.votesAfter': '票: 変更後は {0} 票です。{1} 台の障害に耐えられます。',
  'preflight.evenVotes':
    '票: このノードには投票権がありません。票が偶数では、耐えられる障害の数が増えず、2 票ではどちらか一方の停止で両方が止まるためです。ノードをもう 1 台追加するか、任意の Debian マシンをウィットネスにしてください。方法は pvecm qdevice setup で表示されます。',
  'preflight.latency': '遅延: 「{0}」は {1} ミリ秒で応答します。',
  'preflight.name': '名前解決: 「{0}」は {1} です。',
  'preflight.nameUnknown':
    '名前解決: 「{0}」に対応するネットワークのアドレスがありません。Ryokan には不要ですが、ほかのプログラムのために /etc/hosts に追加してください。',
  'preflight.noWayBack':
    '接続: 「{0}」から {1} に接続できません。ファイアウォールと経路を確認するか、--link0 で正しいネットワークのアドレスを指定してください。',
  'preflight.noWayThere': '接続: 「{0}」が {1} で応答しません。',
  'preflight.otherProtocol':
    'バージョン: クラスタは {0}、このマシンは {1} です。両方に同じバージョンをインストールしてください。',
  'preflight.otherVersion': 'バージョン: クラスタは {0}、このマシンは {1} です。',
  'preflight.slowDisk':
    'ディスク: 書き込みの確定に {0} ミリ秒かかりました。{1} ミリ秒を超えると、負荷が高いときにクラスタのリーダーが失われることがあります。',
  'preflight.slowNetwork':
    '遅延: 「{0}」の応答に {1} ミリ秒かかります。{2} ミリ秒を超えると、変更が遅くなり、リーダーの選出が起こりやすくなります。',
  'preflight.version': 'バージョン: 両方とも {0} です。',
  'preflight.votes': '票: {0} 票です。{1} 台の障害に耐えられます。',
  'preflight.witnessIdle':
    '票: ノードの数が奇数のため、ノードを追加または削除するまで、ウィットネスには投票権がありません。',
  'cluster.leaving': '「{0}」がクラスタから離脱します。ゲストは停止しません。',
  'cluster.left': 'このノードは単独で動作しています。クラスタの設定は {0} に保存されています。',
  'cluster.onbootReset':
    '以前のクラスタで復旧されている可能性があるため、{0} {1} の自動起動を無効にしました ({2})。起動したり onboot を再設定したりする前に、そのクラスタで動作していないことを確認してください。',
  'cluster.restoreUnconfirmed':
    '次のノードはリストアした設定にまだ切り替わっておらず、このゲストを実行している可能性があります: {0}。これらのノードを起動するか、再接続してください。今後起動しない場合は、「pvecm delnode」で削除してください',
  'cluster.joinTokenOfOtherNode':
    'この参加トークンは期限切れか、ノード「{0}」と「{1}」の時刻がずれています。時刻を同期するか、「{2}」で「pvecm token」を実行してください。',
  'cluster.leftFormer':
    'このノードは以前のクラスタから離脱しました。そのときの設定は {0} に保存されています。',
  'join.admitted': 'クラスタ「{0}」がこのノードの参加を承認しました。メンバーが受け入れるまで待っています。',
  'join.backup': 'このノードの現在の設定を {0} に保存しました。',
  'join.checking': '{0} のクラスタへの接続を確認しています。',
  'join.done': '「{0}」はクラスタ「{1}」のノードになりました。',
  'join.keptVolume': 'ボリューム「{0}」の名前は変更されませんでした: {1}',
  'join.renamedVolume': 'ボリューム「{0}」の名前を「{1}」に変更しました。',
  'cluster.nodeRefused': 'ノード「{0}」からの応答: {1}',
};
