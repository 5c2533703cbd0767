/** Keeps systemd from starting units that need privileges on the node, and so fail in an unprivileged container. */
import type { Step } from './step.ts';

const units = ['sys-kernel-config.mount', 'systemd-journald-audit.socket', 'systemd-modules-load.service'];

export const skipKernelUnits: Step = ({ files, first }) => {
  if (!first) return;
  for (const unit of units) {
    if (!['/usr/lib', '/lib'].some((lib) => files.has(`${lib}/systemd/system/${unit}`))) continue;
    files.write(
      `/etc/systemd/system/${unit}.d/unprivileged.conf`,
      '[Unit]\nConditionVirtualization=!private-users\n',
    );
  }
};
