#include "helper.h"

#include <crypt.h>
#include <stdio.h>

/*
 * Reads a password and a crypt(3) setting from stdin, each terminated by NUL, and prints the hash. Prints `*`, which is never
 * a valid hash, if crypt(3) rejects them.
 */
int print_crypt_hash(void) {
  char *password = nullptr, *setting = nullptr;
  size_t password_capacity = 0, setting_capacity = 0;
  if (getdelim(&password, &password_capacity, '\0', stdin) < 0 || getdelim(&setting, &setting_capacity, '\0', stdin) < 0)
    fail("cannot read the password and the setting");
  static struct crypt_data state;
  const char *hash = crypt_rn(password, setting, &state, sizeof state);
  fputs(hash ? hash : "*", stdout);
  return 0;
}
