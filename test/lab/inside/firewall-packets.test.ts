/**
 * Tests packet filtering on Debian's kernel, which supports connection tracking on bridges. The kernel that
 * runs the other tests may lack that support. Runs in the lab guest (see test/lab).
 */
import '../../integration/network/firewall-packets.test.ts';
