import { joinHostPort } from '@ryokan/api/host-port.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { clusterJoin, clusterJoinCheck } from '@ryokan/api/methods/cluster/cluster-join.ts';
import { useState } from 'react';
import { queryClient } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { Facts } from '../../../components/facts.tsx';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { AreaField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { JoinCheck } from './join-check.tsx';
import { decodeJoinInfo } from './join-info.ts';

const fingerprintPattern = /^([A-Fa-f0-9]{2}:){31}[A-Fa-f0-9]{2}$/;

/** Joins this node to a cluster, using either the join information or the root@pam password of a member. */
export function JoinClusterDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [{ joinMethod, link1 }, bind] = useFields({ joinMethod: 'info', link1: '' });
  const byInfo = joinMethod === 'info';
  const [text, setText] = useShownState(byInfo, '');
  const [address, setAddress] = useShownState(!byInfo, '');
  const [fingerprint, setFingerprint] = useShownState(!byInfo, '');
  const [password, setPassword] = useShownState(!byInfo, '');
  const [otp, setOtp] = useShownState(!byInfo, '');
  const [checked, setChecked] = useState<{
    readonly target: string;
    readonly result: ResultOf<typeof clusterJoinCheck>;
  }>();
  const info = decodeJoinInfo(text);
  const badFingerprint = fingerprint.trim() !== '' && !fingerprintPattern.test(fingerprint.trim());
  const login = byInfo
    ? info && { hostname: joinHostPort(info), fingerprint: info.fingerprint, 'join-token': info.token }
    : address.trim() !== '' &&
      fingerprint.trim() !== '' &&
      !badFingerprint &&
      password !== '' && {
        hostname: address.trim(),
        fingerprint: fingerprint.trim(),
        password,
        ...(otp === '' ? {} : { otp }),
      };
  const target = login && { ...login, ...(link1.trim() === '' ? {} : { link1: link1.trim() }) };
  const targetKey = JSON.stringify(target);
  // Use the check result only if it belongs to the current input. An incomplete form has no target and no
  // result.
  const result = checked && checked.target === targetKey ? checked.result : undefined;
  const isBlocked =
    result !== undefined &&
    (result.blockers.length > 0 || result.checks.some(({ state }) => state === 'error'));
  const check = async () => {
    if (target) setChecked({ target: targetKey, result: await api.call(clusterJoinCheck, target) });
    return stayOpen;
  };
  // Reuse the token from the check instead of the credentials, because a one-time code cannot be used twice.
  const request =
    target && result
      ? requestOf(clusterJoin, {
          ...target,
          password: undefined,
          otp: undefined,
          'join-token': result.token,
          resolve: true,
        })
      : undefined;
  return (
    <FormDialog
      wide
      title={t('cluster.join')}
      submit={t(result ? 'cluster.joinNow' : 'cluster.joinCheck')}
      ready={Boolean(target) && !isBlocked}
      failed=""
      onClose={onClose}
      request={request}
      awaitsTask
      // Joining replaces the storages, users and permissions.
      refresh={() => queryClient.invalidateQueries()}
      onSubmit={result ? undefined : check}
    >
      <p>{t('cluster.joinAbout')}</p>
      <SelectField
        {...bind('joinMethod', 'join-way')}
        label={t('cluster.joinWith')}
        choices={{ info: t('cluster.info'), password: t('cluster.withPassword') }}
      />
      {byInfo ? (
        <>
          <AreaField
            id="join-info"
            label={t('cluster.info')}
            help={t('cluster.infoHelp')}
            problem={text.trim() !== '' && !info ? t('cluster.infoWrong') : undefined}
            required
            mono
            value={text}
            onChange={setText}
          />
          {info ? (
            <Facts
              rows={[
                [
                  t('cluster.address'),
                  <span key="a" className="ry-id">
                    {joinHostPort(info)}
                  </span>,
                ],
                [
                  t('word.fingerprint'),
                  <span key="f" className="ry-id ry-wrap">
                    {info.fingerprint}
                  </span>,
                ],
              ]}
            />
          ) : null}
        </>
      ) : (
        <>
          <TextField
            id="join-address"
            label={t('cluster.address')}
            help={t('cluster.addressHelp')}
            required
            mono
            value={address}
            onChange={setAddress}
          />
          <TextField
            id="join-fingerprint"
            label={t('word.fingerprint')}
            help={t('cluster.fingerprintHelp')}
            problem={badFingerprint ? t('cluster.fingerprintWrong') : undefined}
            required
            mono
            value={fingerprint}
            onChange={setFingerprint}
          />
          <TextField
            id="join-password"
            type="password"
            label={t('cluster.password')}
            required
            value={password}
            onChange={setPassword}
          />
          <TextField
            id="join-otp"
            label={t('cluster.otp')}
            help={t('cluster.otpHelp')}
            mono
            value={otp}
            onChange={setOtp}
          />
        </>
      )}
      <TextField
        {...bind('link1', 'join-link1')}
        label={t('cluster.link1')}
        help={t('cluster.link1Help')}
        mono
      />
      {result ? <JoinCheck result={result} /> : null}
    </FormDialog>
  );
}
