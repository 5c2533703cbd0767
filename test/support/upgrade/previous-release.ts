/** Release 0.3.0, the only one that runs in a cluster with this build. */
export const previousRelease = 'cd879e6536ddc300f002ff1e7f29432143876018';
