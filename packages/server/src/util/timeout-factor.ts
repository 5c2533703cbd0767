/** Multiplier for storage timeouts. Under full emulation even healthy storages respond slowly. */
export const storageTimeoutFactor = Number(process.env.RYOKAN_STORAGE_PATIENCE ?? 1);
