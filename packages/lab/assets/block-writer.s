# A boot sector that writes numbered blocks to its own disk through the BIOS, and reports each acknowledged one on its
# serial port. It needs no operating system, so it starts in seconds even when its host is emulated too.
# src/emulated/block-writer.ts assembles it, defines the constants, and describes the disk's layout.
        .code16
# The stack and the data lie in other pages than the code, because a write to a page with code is slow under emulation.
        .set STACK, 0x7000
        .set BUFFER, 0x8000
        .set DRIVE, 0x8200
        .set PACKET, 0x8210
        .set SERIAL, 0x3f8

        ljmp $0, $start
start:  xor %ax, %ax
        mov %ax, %ds
        mov %ax, %ss
        mov $STACK, %sp
        sti
        mov %dl, DRIVE

# BP is the run and DI the block's number. This run is the first one whose block 0 is empty.
        xor %bp, %bp
        xor %di, %di
find:   inc %bp
        call read
        jnz find

# A binary search counts the blocks of the previous run: block BX is written, and block CX is empty.
        xor %cx, %cx
        dec %bp
        jz begin
        xor %bx, %bx
        mov $RUN_BLOCKS, %cx
search: mov %bx, %di
        add %cx, %di
        shr %di
        cmp %bx, %di
        je seal
        call read
        cmovnz %di, %bx
        cmovz %di, %cx
        jmp search

# The previous run may not know that its last block has landed. If that write is sent again, it undoes this mark.
seal:   call read
        movw $SEALED, BUFFER
        call write

begin:  inc %bp
        xor %di, %di
        movw $WRITTEN, BUFFER
        mov %bp, BUFFER + 2
        mov %cx, BUFFER + 6
next:   mov %di, BUFFER + 4
        call write
        mov %bp, %bx
        call print
        mov %di, %bx
        call print
        mov $'\n', %al
        call send
        .rept TICKS_PER_BLOCK
        hlt
        .endr
        inc %di
        cmp $RUN_BLOCKS, %di
        jb next
full:   hlt
        jmp full

# Reads block DI of run BP into the buffer, and sets the zero flag if it is empty.
read:   mov $0x4200, %ax
        call disk
        cmpw $0, BUFFER
        ret

write:  mov $0x4300, %ax
# Repeats the request in AX until it succeeds.
disk:   pushal
        movzwl %bp, %ebp
        movzwl %di, %edi
        imul $RUN_BLOCKS, %ebp
        add %edi, %ebp
        mov $PACKET, %si
        movl $0x10010, (%si)            # The packet has 16 bytes, and asks for one sector.
        movl $BUFFER, 4(%si)
        mov %ebp, 8(%si)
        movl $0, 12(%si)
        mov DRIVE, %dl
        int $0x13
        popal
        jc disk
        ret

# Prints BX as four hexadecimal digits.
print:  mov $4, %cx
digit:  rol $4, %bx
        mov %bx, %si
        and $15, %si
        mov digits(%si), %al
        call send
        loop digit
        ret

send:   push %ax
        mov $SERIAL + 5, %dx
busy:   in %dx, %al
        test $0x20, %al
        jz busy
        pop %ax
        mov $SERIAL, %dx
        out %al, %dx
        ret

digits: .ascii "0123456789abcdef"

        .org 510
        .word 0xaa55
