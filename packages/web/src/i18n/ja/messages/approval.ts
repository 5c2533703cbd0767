/**
 * Japanese messages about settings that need root@pam's approval and resources that belong to other guests.
 */
export const approval = {
  'approval.addressOutOfReach':
    'このノードから「{0}」に接続させる権限がありません。ノードに対する Sys.Modify、またはデータセンターのオプション url-reach の変更が必要です。',
  'approval.folderHoldsState':
    '{0} には、鍵などこのノードの状態が保存されています。別のフォルダを指定してください。',
  'approval.guestFolderClosed':
    '{0} はゲストに公開できません。{1} の下で、ストレージが使用していないフォルダを選択するか、root@pam で設定してください。',
  'approval.neighborChanged':
    'フックスクリプト「{0}」は実行されませんでした。スクリプトが使うファイル ({1}) が見つからないか、root@pam の承認後に変更されています。内容を確認してから、root@pam でスクリプトを設定し直してください。',
  'approval.hookscriptChanged':
    'フックスクリプト「{0}」は、root@pam の承認後に変更されたため実行しませんでした。内容を確認し、ノードの root で承認してください: {1} set {2} --hookscript {3}',
  'approval.hookscriptUnknown':
    'フックスクリプト「{0}」は、root@pam が承認していないため実行しませんでした。内容を確認し、ノードの root で承認してください: {1} set {2} --hookscript {3}',
  'approval.reviewHookscript':
    'フックスクリプト「{0}」は root で実行されますが、root@pam がまだ承認していません。内容を確認し、ノードの root で承認してください: {1}',
  'approval.reviewMapping':
    'ディレクトリマッピング「{0}」は、公開できる範囲の外にある {1} をゲストに渡しています。引き続き使用できます。内容を確認し、ノードの root で承認してください: {2}',
  'approval.reviewStorage':
    'ストレージ「{0}」は、ストレージ用の範囲の外にある {1} を使用しています。引き続き使用できます。内容を確認し、ノードの root で承認してください: {2}',
  'approval.snippetIsCloudInit':
    '「{0}」はゲスト {1} の cloud-init データです。変更するには /vms/{2} に対する VM.Config.Cloudinit が必要です。',
  'approval.snippetIsHookscript':
    '「{0}」はゲスト {1} のフックスクリプトのため、変更できるのは root だけです。',
  'approval.storageFolderClosed':
    '{0} はストレージに使用できません。{1} の下のフォルダを選択するか、root@pam でストレージを追加してください。',
  'approval.vmidHasDisks':
    'VMID {0} は使用できません。以前のゲストのディスクが残っていて、それを使用する権限がありません。別の VMID を選択するか、ストレージの管理者にディスクの削除を依頼してください。',
  'approval.vmidTaken': 'VMID {0} は使用できません。以前のゲストのディスクが残っています。',
  'approval.backupScript':
    'フックスクリプト「{0}」は実行されませんでした: root@pam が現在の内容を承認していません。内容を確認してから、root@pam としてこのスクリプトを指定してバックアップジョブを保存するか、--script を付けて vzdump を一度実行してください。',
};
