/** Names in the folder of a release. Nodes and users keep these addresses, so they must not change. */
export const aptFolder = 'apt';
export const sourceName = 'ryokan.sources';
export const manualFolder = 'manual';
/** Debian's source packages for the ISOs of all versions. Debian never reuses a file name for other content. */
export const sourceCodeFolder = 'sources';

/** These files are in the folder of each version, next to its ISO. */
export const billName = 'sbom.cdx.json';
/** Checksums of the files in `sourceCodeFolder` that belong to this version. */
export const sourceCodeListName = 'sources.txt';
/** Chromium adds this extension to a text file that has none, and the commands of the download page would not find it. */
export const checksumsName = 'SHA256SUMS.txt';
export const signatureName = `${checksumsName}.asc`;
