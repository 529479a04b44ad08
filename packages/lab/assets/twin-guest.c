/*
 * The guest of the twin test. It has no operating system, so that a boot, a snapshot and a migration cost almost nothing
 * without KVM. It runs in real mode on QEMU's machine type "pc". It obeys the power button, releases PCI devices that are
 * unplugged, and writes to every virtio disk, including hot-plugged ones.
 *
 * After each pass over the disks it prints a line on its serial port: RUN IO_ERRORS GENERATION…, in hexadecimal.
 * RUN is drawn at boot. A disk's generation is stored on it, and rises whenever the disk does not hold what this run
 * last wrote. So an extra boot, a lost write and a revert to the wrong data all change it.
 */
typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;

/* The boot sector loads the next 8 sectors. The stack is not in a page with code, where writes are slow under emulation. */
asm("  ljmp $0, $1f\n"
    "1:xor %ax, %ax; mov %ax, %ds; mov %ax, %es; mov %ax, %ss; mov $0x7000, %esp; sti\n"
    "  mov $0x0208, %ax; mov $0x7e00, %bx; mov $2, %cx; xor %dh, %dh; int $0x13\n"
    "  jmp main\n"
    "  .org 510; .word 0xaa55");

enum { SERIAL = 0x3f8, SERIAL_STATUS = 0x3fd, SERIAL_READY = 0x20 };
enum { PM_STATUS = 0x600, PM_ENABLE = 0x602, PM_CONTROL = 0x604, POWER_BUTTON = 0x100, POWER_OFF = 0x2000 };
/* QEMU's docs/specs/acpi_pci_hotplug.rst; each bit is a slot. */
enum { UNPLUG_REQUESTS = 0xae04, EJECT = 0xae08, HOTPLUG_BUS = 0xae10 };
enum { PCI_ADDRESS = 0xcf8, PCI_DATA = 0xcfc, PCI_ID = 0, PCI_COMMAND = 4, PCI_BAR = 0x10, IO_AND_DMA = 5, SLOTS = 32 };
/* The legacy interface of virtio. */
enum { VIRTIO_DISK = 0x10011af4, QUEUE_PAGE = 8, QUEUE_SIZE = 12, QUEUE_NOTIFY = 16, DEVICE_STATUS = 18, DRIVER_OK = 7 };
enum { READ = 0, WRITE = 1, HAS_NEXT = 1, DEVICE_WRITES = 2, NO_INTERRUPT = 1 };
enum { DISK_PORTS = 0x2000, PORTS_PER_DISK = 0x100, RECORD_SECTOR = 2048, TICKS_PER_PASS = 3 };

struct descriptor { u32 address, high, length; u16 flags, next; };
struct ring { u16 flags, index, entries[2046]; };
struct rings { struct ring available, used; };
struct record { u32 run, pass, generation, padding[125]; };
/* A queue is a table of up to 1024 descriptors, followed by the rings. */
#define RINGS ((volatile struct rings *)0xd000)
#define DESCRIPTORS(port) ((volatile struct descriptor *)RINGS - IN(u16, (port) + QUEUE_SIZE))

#define OUT(type, port, value) asm volatile("out %0, %1" : : "a"((type)(value)), "d"((u16)(port)) : "memory")
#define IN(type, port) ({ type value; asm volatile("in %1, %0" : "=a"(value) : "d"((u16)(port))); value; })

static void send(char character) {
  while (!(IN(u8, SERIAL_STATUS) & SERIAL_READY)) {}
  OUT(u8, SERIAL, character);
}

static void print(u32 number) {
  if (number > 15) print(number / 16);
  send("0123456789abcdef"[number % 16]);
}

static void select_register(u32 slot, u32 offset) { OUT(u32, PCI_ADDRESS, 1u << 31 | slot << 11 | offset); }

/* Returns the first port of the disk in this slot, or 0. All disks use one queue in turn, so each begins with a reset. */
static u16 open_disk(u32 slot) {
  u16 port = DISK_PORTS + slot * PORTS_PER_DISK;
  select_register(slot, PCI_ID);
  if (IN(u32, PCI_DATA) != VIRTIO_DISK) return 0;
  select_register(slot, PCI_BAR);
  OUT(u32, PCI_DATA, port);
  select_register(slot, PCI_COMMAND);
  OUT(u16, PCI_DATA, IO_AND_DMA);
  OUT(u8, port + DEVICE_STATUS, 0);
  RINGS->available.flags = NO_INTERRUPT;
  RINGS->available.index = RINGS->used.index = 0;
  OUT(u32, port + QUEUE_PAGE, (u32)DESCRIPTORS(port) >> 12);
  OUT(u8, port + DEVICE_STATUS, DRIVER_OK);
  return port;
}

/* Returns whether the request has succeeded. */
static int transfer(u16 port, u32 direction, volatile struct record *record) {
  volatile u32 header[4] = {direction, 0, RECORD_SECTOR, 0};
  volatile u8 status = 1;
  u16 flags = direction == READ ? HAS_NEXT | DEVICE_WRITES : HAS_NEXT;
  DESCRIPTORS(port)[0] = (struct descriptor){(u32)header, 0, sizeof header, HAS_NEXT, 1};
  DESCRIPTORS(port)[1] = (struct descriptor){(u32)record, 0, sizeof *record, flags, 2};
  DESCRIPTORS(port)[2] = (struct descriptor){(u32)&status, 0, 1, DEVICE_WRITES, 0};
  RINGS->available.entries[RINGS->available.index] = 0;
  RINGS->available.index++;
  OUT(u16, port + QUEUE_NOTIFY, 0);
  while (RINGS->used.index != RINGS->available.index) asm volatile("hlt");
  return status == 0;
}

/* Returns the disk's generation, or 0 after an I/O error. */
static u32 update_record(u16 port, u32 run, u32 pass) {
  volatile struct record record;
  if (!transfer(port, READ, &record)) return 0;
  if (record.run != run || record.pass != pass - 1) record.generation++;
  record.run = run;
  record.pass = pass;
  return transfer(port, WRITE, &record) ? record.generation : 0;
}

void main(void) {
  u32 run = __builtin_ia32_rdtsc(), errors = 0;
  OUT(u16, PM_ENABLE, POWER_BUTTON);
  OUT(u32, HOTPLUG_BUS, 0);
  for (u32 pass = 0; !(IN(u16, PM_STATUS) & POWER_BUTTON); pass++) {
    u32 generations[SLOTS], disks = 0;
    OUT(u32, EJECT, IN(u32, UNPLUG_REQUESTS));
    for (u32 slot = 0; slot < SLOTS; slot++) {
      u16 port = open_disk(slot);
      if (!port) continue;
      generations[disks] = update_record(port, run, pass);
      if (!generations[disks++]) errors++;
      OUT(u8, port + DEVICE_STATUS, 0);
    }
    print(run), send(' '), print(errors);
    for (u32 disk = 0; disk < disks; disk++) send(' '), print(generations[disk]);
    send('\n');
    for (u32 tick = 0; tick < TICKS_PER_PASS; tick++) asm volatile("hlt");
  }
  OUT(u16, PM_CONTROL, POWER_OFF);
  for (;;) asm volatile("hlt");
}
