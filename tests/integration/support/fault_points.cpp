// Preloaded into hived or hive-worker (LD_PRELOAD), makes it meet what cannot be made to happen from outside. Each
// fault is a file in the folder that HIVE_TEST_FAULTS names:
// - throw, throw_request: an exception leaves the next message (or request) of the actor that the file names. The file
//   is gone then.
// - lose: the next message of the type that the file names does not leave the process. The file is gone then.
// - stuck: the actor that the file names waits in its next message for as long as the file is there.
// - fail_sync, fail_data_sync: the next write to the redo log, or to data.mdb, that is made durable meets a broken
// disk.
//   The file is gone then.
// - short_write: the next write of several pages to data.mdb ends after the first one, as at the end of a quota. The
// file
//   is gone then.
// - late_thread: the next thread is made at once, and begins a second later. The file is gone then.
// - hang_open, hang_sync: whoever opens the storage, or makes a write durable, waits for as long as the file is there.
// - hang_data: the same for writes to data.mdb alone. Somebody waits once there is a file hang_data_met.
// - hang_row: the same for whoever reads the row of data.mdb whose key the file holds, with hang_row_met.
#include <dlfcn.h>
#include <fcntl.h>
#include <lmdb.h>
#include <poll.h>
#include <pthread.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdarg>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <typeinfo>

#include <caf/mailbox_element.hpp>
#include <caf/message.hpp>
#include <caf/scheduled_actor.hpp>

namespace {

std::string fault(const char* name) {
  const char* const folder = std::getenv("HIVE_TEST_FAULTS");
  return folder == nullptr ? std::string{} : std::string(folder) + "/" + name;
}

template <class Function>
Function* next_of(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

void wait_while(const char* name) {
  const std::string path = fault(name);
  constexpr int pause_ms = 10;
  while (!path.empty() && ::access(path.c_str(), F_OK) == 0) ::poll(nullptr, 0, pause_ms);
}

std::string named_by(const char* fault_name) {
  std::ifstream file(fault(fault_name));
  std::string named;
  std::getline(file, named);
  return named;
}

bool names(const char* fault_name, std::string_view actor) { return named_by(fault_name) == actor; }

/// Whether it takes a message of this type to another process.
bool carries(const caf::mailbox_element& element, const std::string& type) {
  const auto& content = element.content();
  // "N4hive2v111AssignTasksE"
  const std::string ending = std::to_string(type.size()) + type + "E";
  for (std::size_t i = 0; !type.empty() && i < content.size(); ++i) {
    if (!content.match_element<caf::message>(i)) continue;
    const auto& carried = content.get_as<caf::message>(i);
    const std::type_info* const first = carried.empty() ? nullptr : carried.type(0).second;
    if (first != nullptr && std::string_view(first->name()).ends_with(ending)) return true;
  }
  return false;
}

bool is_named(int file, std::string_view name) {
  std::array<char, 4096> path{};
  const ssize_t size = ::readlink(("/proc/self/fd/" + std::to_string(file)).c_str(), path.data(), path.size() - 1);
  return size > 0 && std::string_view(path.data()).find(name) != std::string_view::npos;
}

void wait_for_data(int file) {
  const std::string path = fault("hang_data");
  if (path.empty() || ::access(path.c_str(), F_OK) != 0 || !is_named(file, "/data.mdb")) return;
  std::ofstream(path + "_met") << '\n';
  wait_while("hang_data");
}

/// True once for each time that the fault is set.
bool is_met_now(int file, std::string_view file_name, const char* fault_name) {
  if (!is_named(file, file_name)) return false;
  const std::string asked_for = fault(fault_name);
  return !asked_for.empty() && ::unlink(asked_for.c_str()) == 0;
}

struct thread_begin {
  void* (*run)(void*);
  void* argument;
};

void* begin_late(void* given) {
  const std::unique_ptr<thread_begin> begin(static_cast<thread_begin*>(given));
  constexpr int delay_ms = 1'000;
  ::poll(nullptr, 0, delay_ms);
  return begin->run(begin->argument);
}

int open_next(const char* name, const char* path, int flags, mode_t mode) {
  if (std::string_view(path).ends_with("/LOCK") || std::string_view(path).ends_with("/data.mdb"))
    wait_while("hang_open");
  return next_of<int(const char*, int, ...)>(name)(path, flags, mode);
}

}  // namespace

extern "C" {

int open(const char* path, int flags, ...) {
  va_list more;
  va_start(more, flags);
  const auto mode = static_cast<mode_t>((flags & O_CREAT) != 0 ? va_arg(more, int) : 0);
  va_end(more);
  return open_next("open", path, flags, mode);
}

int open64(const char* path, int flags, ...) {
  va_list more;
  va_start(more, flags);
  const auto mode = static_cast<mode_t>((flags & O_CREAT) != 0 ? va_arg(more, int) : 0);
  va_end(more);
  return open_next("open64", path, flags, mode);
}

int pthread_create(pthread_t* thread, const pthread_attr_t* attributes, void* (*run)(void*), void* argument) {
  auto* const next = next_of<int(pthread_t*, const pthread_attr_t*, void* (*)(void*), void*)>("pthread_create");
  const std::string late = fault("late_thread");
  if (late.empty() || ::unlink(late.c_str()) != 0) return next(thread, attributes, run, argument);
  auto begin = std::make_unique<thread_begin>(thread_begin{run, argument});
  const int status = next(thread, attributes, begin_late, begin.get());
  if (status == 0) static_cast<void>(begin.release());  // the thread has it
  return status;
}

int fdatasync(int file) {
  wait_while("hang_sync");
  wait_for_data(file);
  if (is_met_now(file, "/redo.", "fail_sync") || is_met_now(file, "/data.mdb", "fail_data_sync")) {
    errno = EIO;
    return -1;
  }
  return next_of<int(int)>("fdatasync")(file);
}

ssize_t writev(int file, const iovec* parts, int count) {
  const bool is_short = count > 1 && is_met_now(file, "/data.mdb", "short_write");
  return next_of<ssize_t(int, const iovec*, int)>("writev")(file, parts, is_short ? 1 : count);
}

int fsync(int file) {
  wait_while("hang_sync");
  return next_of<int(int)>("fsync")(file);
}

/// The store does not search a table that is empty, where hang_row would never be met.
int mdb_stat(MDB_txn* transaction, MDB_dbi table, MDB_stat* figures) {
  static auto* const next = next_of<int(MDB_txn*, MDB_dbi, MDB_stat*)>("mdb_stat");
  const int code = next(transaction, table, figures);
  if (figures->ms_depth == 0) figures->ms_depth = 1;
  return code;
}

int mdb_cursor_get(MDB_cursor* cursor, MDB_val* key, MDB_val* value, MDB_cursor_op operation) {
  static auto* const next = next_of<int(MDB_cursor*, MDB_val*, MDB_val*, MDB_cursor_op)>("mdb_cursor_get");
  if ((operation == MDB_SET_KEY || operation == MDB_SET_RANGE) &&
      names("hang_row", {static_cast<const char*>(key->mv_data), key->mv_size})) {
    std::ofstream(fault("hang_row_met")) << '\n';
    wait_while("hang_row");
  }
  return next(cursor, key, value, operation);
}

}  // extern "C"

namespace caf {

invoke_message_result scheduled_actor::consume(mailbox_element& element) {
  using consume_function = invoke_message_result(scheduled_actor*, mailbox_element&);
  static auto* const next = next_of<consume_function>("_ZN3caf15scheduled_actor7consumeERNS_15mailbox_elementE");
  for (const char* const kind : {"throw", "throw_request"}) {
    if ((kind == std::string_view("throw_request") && !element.mid.is_request()) || !names(kind, name())) continue;
    ::unlink(fault(kind).c_str());
    throw std::runtime_error("a fault that the test asked for");
  }
  if (carries(element, named_by("lose"))) {
    ::unlink(fault("lose").c_str());
    return invoke_message_result::dropped;
  }
  if (names("stuck", name())) wait_while("stuck");
  return next(this, element);
}

}  // namespace caf
