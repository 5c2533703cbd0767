/** Build entry point that generates the manifests from all methods in the current registry. */
import '@ryokan/api/methods/index.ts';
import { allMethods } from '@ryokan/api/method.ts';
import { type BuiltManifest, buildCliManifest } from './manifest-build.ts';

export const registryManifest = (version: string): BuiltManifest => buildCliManifest(allMethods(), version);
