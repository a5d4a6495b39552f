#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "apps/executor/run_folder.hpp"
#include "base/file_io.hpp"
#include "base/result.hpp"

namespace hive::executor {

/// Where a worker runs its tasks' processes: a folder of its own below TMPDIR, and its guardians, processes that start
/// them and outlive the worker by as long as it takes to end them and to remove the folder. Thread-safe.
class workplace {
 public:
  /// A stream to one of the guardians, for one run at a time.
  struct stream {
    unique_fd socket;
    std::uint64_t generation = 0;
  };

  /// Ends and removes what dead workers of this user left in TMPDIR first. Call before the program starts threads.
  /// A guardian waits for each process that it starts until that has become the program: with several, at least 1, more
  /// start at a time. unavailable, with the cause, where no process could be run. `clean_up` runs in a
  /// guardian after the last process, even if the worker was killed.
  static result<std::unique_ptr<workplace>> open(const std::string& worker_name, std::size_t guardians = 1,
                                                 std::function<void()> clean_up = {});

  workplace(const workplace&) = delete;
  workplace& operator=(const workplace&) = delete;
  /// Ends what runs; waits some seconds for the guardians to be gone.
  ~workplace();

  [[nodiscard]] const std::string& folder() const { return folder_; }
  [[nodiscard]] std::vector<pid_t> guardian_pids() const;

  /// A folder for a run, and what is done with it afterwards: kept for a later one, or removed. That goes on beside the
  /// caller if it has many files.
  result<run_folder> make_run_folder(const std::vector<step_input>& inputs, const std::string& script);
  void put_back(run_folder folder);

  result<stream> take_stream();
  /// After a run that was answered.
  void put_back(stream one);
  /// The stream broke: ends what the dead guardian left, and the others. The next run gets new ones. Done once for all
  /// their streams.
  void on_guardian_lost(std::uint64_t generation);

 private:
  struct guardian_link {
    unique_fd control;
    pid_t pid = 0;
  };

  workplace(std::string folder, unique_fd lock, std::size_t guardians)
      : folder_(std::move(folder)), lock_(std::move(lock)), guardians_wanted_(guardians) {}

  void tidy(run_folder folder);
  result<void> start_guardians();
  result<void> start_guardian();
  void forget_guardians();

  std::string folder_;
  unique_fd lock_;  // on the folder; also the guardians': while one of all lives, nobody clears it
  const std::size_t guardians_wanted_;
  std::function<void()> clean_up_;
  std::atomic<std::uint64_t> runs_{0};

  mutable std::mutex mutex_;
  std::vector<guardian_link> guardians_;  // all that are wanted, or none
  std::uint64_t generation_ = 0;          // of the guardians
  std::uint64_t streams_made_ = 0;
  std::vector<stream> idle_;
  std::vector<clean_folder> clean_folders_;

  std::mutex tidying_mutex_;
  std::future<void> tidying_;
};

}  // namespace hive::executor
