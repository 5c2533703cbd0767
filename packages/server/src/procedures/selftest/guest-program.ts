/** The assembled program of the self-test's VMs, and the host's side of its interface. See guest-program.s. */

const code =
  'McCO2I7QZrwAfAAAvoR8tELNE3MCzRi4ArG69Bq5BBAx9s0acg+4CbG/EADNGoDh/IkOlHz6uAEkzRUPARZ4fA8BHn58DyDADAEP' +
  'IsBm6gB+AAAIAAAAAAAAAAAAAAAA//8AAACbzwD//wAAAJPPAP//AAAAm68AHwBYfAAAfwAACAEAEAADAAB+AAABAAAAAAAAAAAA' +
  'AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA' +
  'AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA' +
  'AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA' +
  'AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA' +
  'AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAVapmuBAAjtiOwI7QjuCO' +
  '6PwxwL8AAAEAuQAwAADzq7gBAACAD6IPuuIdc1LHBQCQAQADoAEAxwUAoAEAA7ABAMcFALABAIMAAAC4IAAAAA8i4LgAkAEADyLY' +
  'uYAAAMAPMoDMAQ8wDyDAD7roHw8iwJrngQAAGAAPuvAfDyLAuOCBCACjQAgBAMcFRAgBAACOAACjeAgBAMcFfAgBAACOAACw/uYh' +
  '6DQDAAChbAQAAMHgC6MMAAEAxwUAAAEATktZUugYAwAA6BMDAACAPUQAAQAwdQrofQAAAOgnAQAA5GSoAXTd5GCogHX0okQAAQA8' +
  'LnQhPDB0FTwRdca5gAAAAOhRAAAA4vno+QAAAP8FBAABAOutMdsx0rAo6OgAAAC/AAACALkAIAAA6MYAAABDgfuAAAAAcuGJFRQA' +
  'AQAx0r8AAAABuQAAAAHopgAAAIkVGAABAOu2YIsdEAABAIs1DAABAAHeg+N/gT0QAAEAgAAAAHIHsCjojAAAAL8AAAIAuQAgAAC9' +
  'AgAAAOgqAAAAsCrocQAAAGn7AAAIAIHHAAAAAbkAAAIAvQMAAADoCAAAAP8FEAABAGHDgT0QAAEAgAAAAHIVYI1GgGnADWYZAAVf' +
  '8248r3UU4vBhifBpwA1mGQAFX/NuPKvi8sOJLQgAAQD06/0zF2nSkwEAAcHCDYPHBOLww7A1YL0BAAAAxgUAAQEAAaITAQEAxwUV' +
  'AQEAAAAAAMYFGwEBAADHBQAQAQAAAQEAxwUIEAEAMwAAAMcFDBABAAEAAQDHBRAQAQAAAgEAxwUYEAEAbAAAAMcFHBABAAIAAgA8' +
  'NXR9a9tAgcMACAAAD8uJHRUBAQDGBRsBAQBAgA0cEAEAAccFIBABAAAAAgDHBSgQAQAAgAAAxwUsEAEAAgADADwodDzHBRAQAQAA' +
  'AAIAxwUYEAEAAIAAAMcFHBABAAEAAgDHBSAQAQAAAgEAxwUoEAEAbAAAAMcFLBABAAIAAwCDPUAAAQAAD4WXAAAAoZR8AACFwA+E' +
  '6v7//6NAAAEAixVAAAEAg8ISuAAAAADuixVAAAEAg8ISuAMAAADuixVAAAEAg8IEuAAAAADvixVAAAEAg8IOuAIAAABm74PqAmbt' +
  'a9AQgcIAEAEAiRVIAAEAxgIBjZRCBRAAAIHiAPD//4kVTAABAIsVQAABAIPCCLgRAAAA74sVQAABAIPCErgHAAAA7os1SAABAIs9' +
  'TAABAGb/RgKLFUAAAQCDwhC4AgAAAGbvZotGAmY5RwJ1+maDPQoCAQAAdB1mgz0KAgEAAg+FHv7//4A9DgIBAAYPhRH+///rr2HD' +
  '+/T6w1CwIOYgWM/L';

export const guestProgram = (): Buffer => Buffer.from(code, 'base64');

const slots = 128;
const wordsPerSlot = { disk: 0x2000, memory: 0x20000 } as const;
const magic = 0x52594b4e;

export const guestKeys = { write: 'w', keepWriting: 'b', checksum: 'c' } as const;
export const guestFaults = { io: 1, disk: 2, memory: 3 } as const;

export interface GuestStatus {
  readonly commands: number;
  readonly fault: number;
  readonly seed: number;
  readonly writes: number;
  /** The results of the last checksum command. */
  readonly disk: number;
  readonly memory: number;
}

/** The monitor command that prints the status block. */
export const statusCommand = 'xp /7wx 0x10000';

/** Returns undefined while the program is not ready. */
export function parseStatus(output: string): GuestStatus | undefined {
  const words = (output.match(/ 0x[0-9a-f]{8}\b/g) ?? []).map(Number);
  const [first, commands = 0, fault = 0, seed = 0, writes = 0, disk = 0, memory = 0] = words;
  return first === magic ? { commands, fault, seed, writes, disk, memory } : undefined;
}

/** Computes the checksum that an area must have. The guest must have written every slot since it booted. */
export function expectedChecksum(area: 'disk' | 'memory', { seed, writes }: GuestStatus): number {
  let sum = 0;
  for (let slot = 0; slot < slots; slot++) {
    const lastWrite = slot + Math.floor((writes - 1 - slot) / slots) * slots;
    let word = (seed + lastWrite) | 0;
    for (let left = wordsPerSlot[area]; left > 0; left--) {
      word = (Math.imul(word, 1664525) + 1013904223) | 0;
      sum = Math.imul(sum ^ word, 16777619);
      sum = (sum << 13) | (sum >>> 19);
    }
  }
  return sum >>> 0;
}
