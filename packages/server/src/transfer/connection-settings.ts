/** Chooses the cipher and the number of connections for the bulk data of a transfer. */
import { availableParallelism } from 'node:os';
import { cpuInfo } from '../host/process/procfs.ts';

/** Returns the TLS 1.3 cipher suites, with the one that is faster on this CPU first. */
export function cipherSuites(): string {
  const suites = ['TLS_AES_128_GCM_SHA256', 'TLS_CHACHA20_POLY1305_SHA256'];
  return (cpuInfo().flags.includes('aes') ? suites : suites.reverse()).join(':');
}

/** A connection keeps up to one and a half cores busy, so most cores are left to the guests. */
const coresPerConnection = 4;
const [minConnections, maxConnections] = [2, 8];

/** Returns the number of parallel connections that a transfer may use on this node. */
export const parallelConnections = (cores = availableParallelism()): number =>
  Math.min(maxConnections, Math.max(minConnections, Math.floor(cores / coresPerConnection)));
