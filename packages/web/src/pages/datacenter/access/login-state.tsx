import { Badge } from '../../../components/badge.tsx';
import { useT } from '../../../i18n/index.ts';

/** A user or an API token. An `expire` of 0 means never. */
interface Account {
  readonly enable?: number | undefined;
  readonly expire?: number | undefined;
}

const badges = {
  enabled: ['good', 'access.enabled'],
  disabled: ['quiet', 'word.disabled'],
  expired: ['warn', 'access.expired'],
  userDisabled: ['quiet', 'access.userDisabled'],
  userExpired: ['warn', 'access.userExpired'],
} as const;

/** A token works only as long as its `owner` can log in. */
export function loginStateOf({ enable, expire }: Account, owner?: Account): keyof typeof badges {
  if (enable === 0) return 'disabled';
  if (expire && expire * 1000 < Date.now()) return 'expired';
  const ownerState = owner ? loginStateOf(owner) : 'enabled';
  return ownerState === 'enabled' ? 'enabled' : ownerState === 'disabled' ? 'userDisabled' : 'userExpired';
}

export function LoginState({ account, owner }: { account: Account; owner?: Account }) {
  const t = useT();
  const [tone, label] = badges[loginStateOf(account, owner)];
  return <Badge tone={tone}>{t(label)}</Badge>;
}
