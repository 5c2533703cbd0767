/** The release number, which each build extends with its commit. A test keeps the package.json files equal to it. */
export const productVersion = '0.4.0';
