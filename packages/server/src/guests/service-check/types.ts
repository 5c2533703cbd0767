/** The types of service checks. See README.md. */
import type { ServiceState } from '@ryokan/api/schema/traits/service-check.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import type { GuestServices } from '../core/guest-services.ts';

/**
 * `unknown` means that the check could not be run, and `pending` that the service has been up too briefly to tell.
 * Users with VM.Audit see the reason, so it has no output of the guest.
 */
export type ProbeResult =
  | { readonly outcome: 'pass' }
  | { readonly outcome: 'fail' | 'unknown' | 'pending'; readonly reason: AnyText };

export type PortProbe =
  | { readonly kind: 'tcp'; readonly port: number }
  | { readonly kind: 'http' | 'https'; readonly port: number; readonly path: string };

export type Probe =
  | PortProbe
  | { readonly kind: 'command'; readonly command: readonly string[] }
  | {
      readonly kind: 'custom';
      run(services: GuestServices, vmid: number, signal: AbortSignal): Promise<ProbeResult>;
    };

export interface ServiceCheck {
  readonly probe: Probe;
  readonly source: 'option' | 'image' | 'stack';
  readonly intervalSeconds: number;
  /** The user has chosen the interval, so the node does not extend it. */
  readonly hasFixedInterval?: boolean;
  readonly timeoutSeconds: number;
  readonly retries: number;
  /** Failures within this time after the guest's start do not count, unless the check has already passed. */
  readonly startSeconds: number;
}

export type DefaultCheck = Pick<ServiceCheck, 'probe' | 'source'> & Partial<ServiceCheck>;

export interface GuestPort {
  readonly port: number;
  /** Closes the connection. */
  readonly signal: AbortSignal;
  /** Returns the addresses that the guest claims, each with the config key of its network device. */
  findAddresses(): Promise<readonly { readonly address: string; readonly device: string }[]>;
}

export interface Verdict {
  readonly state: ServiceState;
  readonly reason?: AnyText;
}
