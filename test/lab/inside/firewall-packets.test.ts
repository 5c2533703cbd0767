/**
 * The firewall on the packets of Debian's kernel, which tracks connections on bridges; the kernel of the other tests may lack that.
 * Runs in the lab guest, see test/lab.
 */
import '../../integration/network/firewall-packets.test.ts';
