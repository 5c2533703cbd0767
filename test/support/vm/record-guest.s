# Boot sector of a guest that continuously writes numbered records, one every TICKS timer ticks of 55 ms.
#
# Record N is stored in sector N of the boot disk. It has four 32-bit fields: 'RREC', N, a boot ID, and the sum of the first three.
# After each completed write, the guest reports N and the boot ID on port 0xe9, so that the test knows which records must survive.
# At boot, it finds the last valid record by binary search and continues with the next one.
# It powers off when the ACPI power button is pressed.
#
# Assembled by record-guest.ts.

        .set    ORIGIN,  0x7c00
        .set    BUFFER,  0x8000
        .set    PACKET,  0x7e00         # disk address packet for the extended BIOS disk functions
        .set    MAGIC,   0x43455252     # 'RREC'
        .set    PM1_STS, 0x600          # ACPI registers, at the ports where SeaBIOS puts them
        .set    PM1_EN,  0x602
        .set    PM1_CNT, 0x604
        .set    PWRBTN,  0x100
        .set    SLP_EN,  0x2000

        .text
        .code16
        .globl  _start
_start:
        ljmp    $0, $(begin - _start + ORIGIN)
begin:
        xorw    %ax, %ax
        movw    %ax, %ds
        movw    %ax, %es
        movw    %ax, %ss
        movw    $ORIGIN, %sp
        sti
        movb    %dl, drive - _start + ORIGIN
        movw    $PM1_EN, %dx
        movw    $PWRBTN, %ax
        outw    %ax, %dx
        rdtsc
        xorl    %edx, %eax
        movl    %eax, boot - _start + ORIGIN

        # EBX: last valid record found so far. EDI: search step.
        xorl    %ebx, %ebx
        movl    $0x80000, %edi
search: leal    (%ebx,%edi), %esi
        movb    $0x42, %ah
        call    disk
        jc      next
        cmpl    $MAGIC, BUFFER
        jne     next
        cmpl    %esi, BUFFER + 4
        jne     next
        call    sum
        cmpl    %eax, BUFFER + 12
        jne     next
        movl    %esi, %ebx
next:   shrl    $1, %edi
        jnz     search

record: incl    %ebx
        movl    $MAGIC, BUFFER
        movl    %ebx, BUFFER + 4
        movl    boot - _start + ORIGIN, %eax
        movl    %eax, BUFFER + 8
        call    sum
        movl    %eax, BUFFER + 12
        movl    %ebx, %esi
write:  movw    $0x4300, %ax
        call    disk
        jc      write
        # Report N and the boot ID (8 bytes).
        movw    $BUFFER + 4, %si
        movw    $8, %cx
        movw    $0xe9, %dx
        cld
        rep outsb
        .rept   TICKS
        hlt
        .endr
        movw    $PM1_STS, %dx
        inw     %dx, %ax
        testw   $PWRBTN, %ax
        jz      record
        movw    $PM1_CNT, %dx
        movw    $SLP_EN, %ax
        outw    %ax, %dx
halt:   hlt
        jmp     halt

# Returns the sum of the first three fields in EAX.
sum:    movl    BUFFER, %eax
        addl    BUFFER + 4, %eax
        addl    BUFFER + 8, %eax
        ret

# Reads or writes sector ESI, using the BIOS function in AX. Sets the carry flag on failure.
disk:   movl    $0x00010010, PACKET
        movl    $BUFFER, PACKET + 4
        movl    %esi, PACKET + 8
        movl    $0, PACKET + 12
        movb    drive - _start + ORIGIN, %dl
        pushl   %esi
        movw    $PACKET, %si
        pushal
        int     $0x13
        popal
        popl    %esi
        ret

drive:  .byte   0
boot:   .long   0
