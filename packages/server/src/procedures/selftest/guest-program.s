# The program of the self-test's VMs. It needs no kernel, prints nothing and boots in a fraction of a second.
#
# It passes through 64-bit mode once and then waits for keys in 32-bit mode:
#   w  writes every slot once, and flushes the disk
#   b  keeps writing and flushing about nine slots per second, until the next key
#   c  computes the checksums of the disk and the memory
#
# A slot is one area of the disk and one of the memory. Write number N fills slot N % SLOTS with the pattern for SEED + N.
# It first verifies the slot's previous content, so that a later write cannot hide a lost one. The host reads the results
# from the status block. The BIOS cannot flush a disk, so the program drives the legacy interface of virtio-scsi itself
# (VIRTIO 1.2, sections 4.1.4.10 and 5.6).
#
# Build:  as --32 -o program.o guest-program.s && objcopy -O binary -j .text program.o program.bin
# guest-program.ts contains the assembled bytes, and a test checks that they match.

        .set    ORIGIN,       0x7c00
        .set    SLOTS,        128
        .set    DISK_WORDS,   0x2000            # per slot
        .set    MEMORY_WORDS, 0x20000
        .set    SLOT_SECTORS, DISK_WORDS / 128
        .set    FIRST_SECTOR, 2048

        # Everything from STATUS to ZEROED_END starts as zeros.
        .set    STATUS,       0x10000           # holds MAGIC once the program is ready
        .set    COMMANDS,     STATUS + 4        # number of completed commands
        .set    FAULT,        STATUS + 8
        .set    SEED,         STATUS + 12
        .set    WRITES,       STATUS + 16
        .set    DISK_SUM,     STATUS + 20
        .set    MEMORY_SUM,   STATUS + 24
        .set    PORT,         STATUS + 0x40     # I/O base of the controller, once it is initialized
        .set    LAST_KEY,     STATUS + 0x44
        .set    AVAILABLE,    STATUS + 0x48     # addresses of the rings, which depend on the size of the queue
        .set    USED,         STATUS + 0x4c
        .set    REQUEST,      STATUS + 0x100
        .set    CDB,          REQUEST + 19
        .set    RESPONSE,     STATUS + 0x200
        .set    IDT,          STATUS + 0x800
        .set    DESCRIPTORS,  0x11000           # a queue with up to 1024 entries, the maximum in QEMU
        .set    PAGE_TABLES,  0x19000
        .set    ZEROED_END,   0x1c000
        .set    BUFFER,       0x20000
        .set    MEMORY,       0x1000000

        .set    MAGIC,        0x52594b4e
        .set    IO_FAULT,     1
        .set    DISK_FAULT,   2
        .set    MEMORY_FAULT, 3
        .set    KEY_W,        0x11
        .set    KEY_B,        0x30
        .set    KEY_C,        0x2e
        .set    READ,         0x28
        .set    WRITE,        0x2a
        .set    FLUSH,        0x35
        .set    NEXT,         1                 # descriptor flags
        .set    WRITABLE,     2
        .set    CODE32,       0x08
        .set    DATA,         0x10
        .set    CODE64,       0x18

        .text
        .code16
start:  xorw    %ax, %ax
        movw    %ax, %ds
        movw    %ax, %ss
        movl    $ORIGIN, %esp
        movw    $(rest - start + ORIGIN), %si   # load the other sectors
        movb    $0x42, %ah
        int     $0x13
        jnc     1f
        int     $0x18
1:      movw    $0xb102, %ax                    # find the controller, which only the disk commands need
        movw    $0x1af4, %dx
        movw    $0x1004, %cx
        xorw    %si, %si
        int     $0x1a
        jc      1f
        movw    $0xb109, %ax                    # read its first BAR
        movw    $0x10, %di
        int     $0x1a
        andb    $0xfc, %cl
        movw    %cx, (bar - start + ORIGIN)
1:      cli
        movw    $0x2401, %ax                    # enable address line 20
        int     $0x15
        lgdtw   (gdt_pointer - start + ORIGIN)
        lidtw   (idt_pointer - start + ORIGIN)
        movl    %cr0, %eax
        orb     $1, %al
        movl    %eax, %cr0
        ljmpl   $CODE32, $(protected - start + ORIGIN)

        .balign 8, 0
gdt:    .quad   0, 0x00cf9b000000ffff, 0x00cf93000000ffff, 0x00af9b000000ffff
gdt_pointer:
        .word   31
        .long   gdt - start + ORIGIN
idt_pointer:
        .word   16 * 8 - 1
        .long   IDT
rest:   .word   16, 3, ORIGIN + 512, 0
        .quad   1
bar:    .long   0
        .org    510
        .word   0xaa55

        .code32
protected:
        movw    $DATA, %ax
        movw    %ax, %ds
        movw    %ax, %es
        movw    %ax, %ss
        movw    %ax, %fs
        movw    %ax, %gs
        cld
        xorl    %eax, %eax
        movl    $STATUS, %edi
        movl    $((ZEROED_END - STATUS) / 4), %ecx
        rep     stosl

        movl    $0x80000001, %eax               # some CPU types have no 64-bit mode
        cpuid
        btl     $29, %edx
        jnc     ready
        movl    $(PAGE_TABLES + 0x1003), PAGE_TABLES
        movl    $(PAGE_TABLES + 0x2003), PAGE_TABLES + 0x1000
        movl    $0x83, PAGE_TABLES + 0x2000
        movl    $0x20, %eax                     # CR4.PAE
        movl    %eax, %cr4
        movl    $PAGE_TABLES, %eax
        movl    %eax, %cr3
        movl    $0xc0000080, %ecx               # EFER.LME
        rdmsr
        orb     $1, %ah
        wrmsr
        movl    %cr0, %eax
        btsl    $31, %eax
        movl    %eax, %cr0
        lcall   $CODE64, $(long - start + ORIGIN)
        btrl    $31, %eax
        movl    %eax, %cr0

        # The timer is the only interrupt. Vector 15 receives the spurious ones.
ready:  movl    $((CODE32 << 16) + tick - start + ORIGIN), %eax
        movl    %eax, IDT + 8 * 8
        movl    $0x8e00, IDT + 8 * 8 + 4
        movl    %eax, IDT + 15 * 8
        movl    $0x8e00, IDT + 15 * 8 + 4
        movb    $0xfe, %al
        outb    %al, $0x21
        call    sleep
        movl    0x46c, %eax                     # the time of day, so that no two boots write the same data
        shll    $11, %eax
        movl    %eax, SEED
        movl    $MAGIC, STATUS

main:   call    sleep
        call    sleep
        cmpb    $KEY_B, LAST_KEY
        jne     1f
        call    write_slot
        call    flush
1:      inb     $0x64, %al
        testb   $1, %al
        jz      main
        inb     $0x60, %al
        testb   $0x80, %al                      # the release of a key
        jnz     1b
        movb    %al, LAST_KEY
        cmpb    $KEY_C, %al
        je      checksums
        cmpb    $KEY_B, %al
        je      done
        cmpb    $KEY_W, %al
        jne     main
        movl    $SLOTS, %ecx
1:      call    write_slot
        loop    1b
        call    flush
done:   incl    COMMANDS
        jmp     main

checksums:
        xorl    %ebx, %ebx
        xorl    %edx, %edx
1:      movb    $READ, %al
        call    scsi
        movl    $BUFFER, %edi
        movl    $DISK_WORDS, %ecx
        call    sum
        incl    %ebx
        cmpl    $SLOTS, %ebx
        jb      1b
        movl    %edx, DISK_SUM
        xorl    %edx, %edx
        movl    $MEMORY, %edi
        movl    $(SLOTS * MEMORY_WORDS), %ecx
        call    sum
        movl    %edx, MEMORY_SUM
        jmp     done

write_slot:
        pushal
        movl    WRITES, %ebx
        movl    SEED, %esi
        addl    %ebx, %esi
        andl    $(SLOTS - 1), %ebx
        cmpl    $SLOTS, WRITES
        jb      1f
        movb    $READ, %al
        call    scsi
1:      movl    $BUFFER, %edi
        movl    $DISK_WORDS, %ecx
        movl    $DISK_FAULT, %ebp
        call    replace
        movb    $WRITE, %al
        call    scsi
        imull   $(MEMORY_WORDS * 4), %ebx, %edi
        addl    $MEMORY, %edi
        movl    $MEMORY_WORDS, %ecx
        movl    $MEMORY_FAULT, %ebp
        call    replace
        incl    WRITES
        popal
        ret

        .macro  next_word
        imull   $1664525, %eax
        addl    $1013904223, %eax
        .endm

# Fills ECX words at EDI with the pattern for ESI. Reports the fault EBP if they did not hold the previous pattern.
replace:
        cmpl    $SLOTS, WRITES
        jb      2f
        pushal
        leal    -SLOTS(%esi), %eax
1:      next_word
        scasl
        jne     fail
        loop    1b
        popal
2:      movl    %esi, %eax
1:      next_word
        stosl
        loop    1b
        ret

fail:   movl    %ebp, FAULT
1:      hlt
        jmp     1b

# Adds ECX words at EDI to the checksum in EDX.
sum:    xorl    (%edi), %edx
        imull   $16777619, %edx
        roll    $13, %edx
        addl    $4, %edi
        loop    sum
        ret

        .macro  descriptor index, address, length, flags
        movl    $\address, DESCRIPTORS + \index * 16
        movl    $\length, DESCRIPTORS + \index * 16 + 8
        movl    $(((\index + 1) << 16) + \flags), DESCRIPTORS + \index * 16 + 12
        .endm

        .macro  register offset, value, source
        movl    PORT, %edx
        addl    $\offset, %edx
        movl    $\value, %eax
        out     \source, %dx
        .endm

flush:  movb    $FLUSH, %al
# Runs the SCSI command AL. A read or write transfers slot EBX through BUFFER.
scsi:   pushal
        movl    $IO_FAULT, %ebp
        movb    $1, REQUEST                     # target 0, LUN 0
        movb    %al, CDB
        movl    $0, CDB + 2
        movb    $0, CDB + 8
        descriptor 0, REQUEST, 51, NEXT
        descriptor 1, RESPONSE, 108, WRITABLE
        cmpb    $FLUSH, %al
        je      1f
        imull   $SLOT_SECTORS, %ebx
        addl    $FIRST_SECTOR, %ebx
        bswap   %ebx
        movl    %ebx, CDB + 2
        movb    $SLOT_SECTORS, CDB + 8
        orb     $NEXT, DESCRIPTORS + 16 + 12
        descriptor 2, BUFFER, (DISK_WORDS*4), WRITABLE
        cmpb    $READ, %al
        je      1f
        descriptor 1, BUFFER, (DISK_WORDS*4), NEXT
        descriptor 2, RESPONSE, 108, WRITABLE
1:      cmpl    $0, PORT
        jne     submit
        movl    (bar - start + ORIGIN), %eax
        testl   %eax, %eax
        jz      fail
        movl    %eax, PORT
        register 18, 0, %al                     # reset
        register 18, 3, %al
        register 4, 0, %eax                     # no features
        register 14, 2, %ax                     # the request queue
        subl    $2, %edx
        inw     %dx, %ax                        # its size, which a legacy driver cannot choose
        imull   $16, %eax, %edx
        addl    $DESCRIPTORS, %edx
        movl    %edx, AVAILABLE
        movb    $1, (%edx)                      # no interrupts
        leal    6 + 0xfff(%edx, %eax, 2), %edx
        andl    $~0xfff, %edx
        movl    %edx, USED
        register 8, (DESCRIPTORS>>12), %eax
        register 18, 7, %al
submit: movl    AVAILABLE, %esi
        movl    USED, %edi
        incw    2(%esi)                         # every entry of the ring names descriptor 0
        register 16, 2, %ax
        movw    2(%esi), %ax
1:      cmpw    %ax, 2(%edi)
        jne     1b
        cmpw    $0, RESPONSE + 10               # status and response
        je      1f
        cmpw    $2, RESPONSE + 10               # CHECK CONDITION with UNIT ATTENTION follows a reset
        jne     fail
        cmpb    $6, RESPONSE + 14
        jne     fail
        jmp     submit
1:      popal
        ret

sleep:  sti
        hlt
        cli
        ret

tick:   pushl   %eax
        movb    $0x20, %al
        outb    %al, $0x20
        popl    %eax
        iret

        .code64
long:   lretl
