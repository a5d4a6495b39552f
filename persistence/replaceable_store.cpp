// A store whose state can be exchanged as a whole: a follower that is too far behind gets a copy of another node's.
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <mutex>
#include <utility>

#include "core/tables/forwarding_reader.hpp"
#include "persistence/folder.hpp"
#include "persistence/lmdb/lmdb_failure.hpp"
#include "persistence/store.hpp"

namespace hive::persistence {
namespace {

/// Snapshots are short; the walk of a check is the longest.
constexpr std::chrono::seconds snapshots_end_max{20};
constexpr const char* data_file_name = "data.mdb";

/// Counts the snapshots that are open.
class reader_count {
 public:
  /// False: the store is being replaced.
  bool enter() {
    const std::lock_guard lock(mutex_);
    if (is_closed_) return false;
    ++readers_;
    return true;
  }
  void leave() {
    const std::lock_guard lock(mutex_);
    if (--readers_ == 0) changed_.notify_all();
  }
  /// Lets nobody in any more, and waits until all have left. False: they have not; it is open again.
  bool close() {
    std::unique_lock lock(mutex_);
    is_closed_ = true;
    if (changed_.wait_for(lock, snapshots_end_max, [this] { return readers_ == 0; })) return true;
    is_closed_ = false;
    return false;
  }
  void open() {
    const std::lock_guard lock(mutex_);
    is_closed_ = false;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::uint64_t readers_ = 0;
  bool is_closed_ = false;
};

[[noreturn]] void refuse_reader() {
  throw core::table_error{errc::unavailable, "this node is installing a snapshot from the leader; try again"};
}

class counted_snapshot final : public core::forwarding_reader<counted_snapshot, read_snapshot> {
 public:
  counted_snapshot(reader_count& count, std::unique_ptr<read_snapshot> inner)
      : count_(count), inner_(std::move(inner)) {}
  ~counted_snapshot() override {
    inner_.reset();
    count_.leave();
  }
  [[nodiscard]] const read_snapshot& source() const { return *inner_; }

 private:
  reader_count& count_;
  std::unique_ptr<read_snapshot> inner_;
};

class replaceable_store final : public store {
 public:
  replaceable_store(store_options options, std::unique_ptr<store> current)
      : options_(std::move(options)), current_(std::move(current)) {}

  std::unique_ptr<read_snapshot> read() override {
    reopen();
    if (!readers_.enter()) refuse_reader();
    try {
      return std::make_unique<counted_snapshot>(readers_, current_->read());
    } catch (...) {
      readers_.leave();
      throw;
    }
  }
  std::unique_ptr<write_transaction> write() override {
    reopen();
    return current_->write();
  }
  [[nodiscard]] std::optional<error> broken() const override { return ask(&store::broken); }
  [[nodiscard]] std::optional<error> damage() const override { return ask(&store::damage); }
  [[nodiscard]] storage_figures figures() const override { return ask(&store::figures); }
  [[nodiscard]] std::uint64_t state_bytes() const override { return ask(&store::state_bytes); }
  [[nodiscard]] shortage lacks() const override { return ask(&store::lacks); }
  [[nodiscard]] bool is_behind() const override { return ask(&store::is_behind); }
  [[nodiscard]] bool is_stalled() const override { return ask(&store::is_stalled); }
  result<void> verify(verification& position, std::uint64_t bytes) override {
    return attempt([&](store& current) { return current.verify(position, bytes); });
  }
  result<void> checkpoint() override { return attempt(&store::checkpoint); }
  result<void> close() override { return current_ ? current_->close() : result<void>{}; }
  result<std::shared_ptr<store_copy>> open_copy() override { return attempt(&store::open_copy); }
  void release_disk_space() override { ask(&store::release_disk_space); }
  result<void> replace(const std::filesystem::path& folder) override;

 private:
  struct leaver {
    reader_count& count;
    ~leaver() { count.leave(); }
  };
  /// Returns an empty answer while the store is being replaced.
  template <class Call, class Answer = std::invoke_result_t<Call, store&>>
  Answer ask(Call call) const {
    if (!readers_.enter()) return Answer();
    const leaver leave{readers_};
    return std::invoke(call, *current_);
  }
  /// Fails while the store is being replaced.
  template <class Call>
  std::invoke_result_t<Call, store&> attempt(Call call) {
    if (!readers_.enter()) return error{errc::unavailable, "this node is installing a snapshot from the leader", {}};
    const leaver leave{readers_};
    return std::invoke(call, *current_);
  }
  void reopen();
  result<void> open_current();

  const store_options options_;
  mutable reader_count readers_;
  std::mutex opening_;
  std::atomic<bool> is_lost_ = false;  // a replacement failed half-way
  std::unique_ptr<store> current_;     // null: it is lost, or being replaced
};

/// After a replacement that failed half-way: goes on with what stands in the folder, the old state or the new one, as
/// after a crash. What was in the way, a full disk or too many open files, may be gone by now. Throws while it is not.
void replaceable_store::reopen() {
  if (!is_lost_) return;
  const std::lock_guard lock(opening_);
  if (!is_lost_) return;
  if (auto opened = open_current(); !opened) throw core::table_error{opened.failure().code, opened.failure().message};
  is_lost_ = false;
}

result<void> replaceable_store::open_current() {
  // Which of the two it is must be settled before anything is written to it.
  if (auto synced = sync_folder(options_.folder); !synced) return synced;
  // store::open would begin anew, and a member that has forgotten its vote could vote twice.
  const auto file = options_.folder / data_file_name;
  std::error_code problem;
  if (!std::filesystem::exists(file, problem))
    return error{errc::data_loss, file.string() + " is gone; stop the node and restore a backup", {}};
  auto opened = store::open(options_);
  if (!opened) return opened.failure();
  current_ = std::move(*opened);
  readers_.open();
  return {};
}

result<void> replaceable_store::replace(const std::filesystem::path& folder) {
  const std::lock_guard lock(opening_);
  if (!readers_.close()) return error{errc::unavailable, "reads of the old state are still in progress", {}};
  is_lost_ = false;
  // LMDB must not have two environments of one file open in a process, so the old one goes first.
  current_.reset();
  const auto from = folder / data_file_name;
  const auto to = options_.folder / data_file_name;
  result<void> done;
  if (std::rename(from.c_str(), to.c_str()) != 0) done = to_failure(errno, "cannot replace the storage", to);
  if (done) done = open_current();
  is_lost_ = !done;
  return done;
}

}  // namespace

result<void> store::replace(const std::filesystem::path&) {
  return error{errc::failed_precondition, "this store cannot be replaced", {}};
}

result<std::unique_ptr<store>> store::open_replaceable(const store_options& options) {
  auto opened = open(options);
  if (!opened) return opened.failure();
  return std::unique_ptr<store>(std::make_unique<replaceable_store>(options, std::move(*opened)));
}

}  // namespace hive::persistence
