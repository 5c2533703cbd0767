# A boot sector that fills USED pages of memory. On each timer tick (18 per second), it changes HOT of them and writes a
# counter to WRITES places of its disk, 64 KiB apart. The disk must have 64 MiB.
.code16
.set base, 0x7c00
start:
  xor %ax, %ax
  mov %ax, %ds
  mov %ax, %ss
  mov $base, %sp
  mov $USED, %ecx
  call dirty
tick:
  sti
  hlt
  mov $HOT, %ecx
  call dirty
  mov $WRITES, %cx
  jcxz tick
write:
  incl counter - start + base
  mov counter - start + base, %eax
  and $1023, %eax
  shl $7, %eax
  inc %eax
  mov %eax, sector - start + base
  mov $request - start + base, %si
  mov $0x4300, %ax
  mov $0x80, %dl
  int $0x13
  loop write
  jmp tick

# Changes ECX pages above 2 MiB. A brief switch to protected mode lifts the limit of FS.
dirty:
  cli
  lgdt gdt - start + base
  mov %cr0, %eax
  inc %ax
  mov %eax, %cr0
  mov $8, %bx
  mov %bx, %fs
  dec %ax
  mov %eax, %cr0
  mov $0x200000, %ebx
1:
  incl %fs:(%ebx)
  add $4096, %ebx
  dec %ecx
  jnz 1b
  ret

gdt:
  .word 15
  .long gdt - start + base
  .word 0
  .quad 0x00cf92000000ffff
request:
  .word 16, 1, counter - start + base, 0
sector:
  .quad 0
counter:
  .long 0
