/** Where everything is emulated, storages that are well take longer for their answers: a factor for time limits. */
export const patience = Number(process.env.RYOKAN_STORAGE_PATIENCE ?? 1);
