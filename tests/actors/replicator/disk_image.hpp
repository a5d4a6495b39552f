#pragma once

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "persistence/recent/redo_log.hpp"
#include "tests/core/model/random_source.hpp"

namespace hive::test {

/// The files of a store at one moment, as a crash would leave them.
class disk_image {
 public:
  /// Of a store that is open: read until its thread of checkpoints has changed nothing meanwhile.
  explicit disk_image(const std::filesystem::path& folder) {
    for (auto last = read(folder);;) {
      batches_.clear();
      REQUIRE(persistence::visit_batches(folder, [this](const persistence::logged_batch& batch) {
        last_batch_ = batch.number;
        batches_.push_back(
            {batch.file.filename() == names[1] ? 1U : 2U, batch.offset, batch_head_bytes + batch.changes.size()});
      }));
      files_ = read(folder);
      if (std::exchange(last, files_) == files_) return;
    }
  }

  /// The power goes while the commit is written that has led to `after`: of its sectors any may be on the disk, or all
  /// up to any byte. False, and nothing of it is, if more than that one batch lies between the two.
  bool tear_towards(const disk_image& after, random_source& random) {
    if (after.files_[0] != files_[0] || after.last_batch_ != last_batch_ + 1) return false;
    constexpr std::size_t sector_bytes = 512;
    const bool is_in_order = random.is_one_in(2);
    for (std::size_t i = 1; i < files_.size(); ++i) {
      std::string& file = files_[i];
      const std::string& written = after.files_[i];
      file.resize(written.size());
      if (file == written) continue;
      const auto begin =
          static_cast<std::size_t>(std::mismatch(file.begin(), file.end(), written.begin()).first - file.begin());
      std::size_t end = file.size();
      while (end > sector_bytes && std::equal(&file[end - sector_bytes], &file[end], &written[end - sector_bytes]))
        end -= sector_bytes;
      // The first sector, which has the head of the file, is written whole or not at all.
      if (is_in_order && begin >= sector_bytes) {
        const std::size_t size = random.below(end - begin + 1);
        file.replace(begin, size, written, begin, size);
        continue;
      }
      for (std::size_t at = begin / sector_bytes * sector_bytes; at < end; at += sector_bytes) {
        if (random.is_one_in(2)) file.replace(at, sector_bytes, written, at, sector_bytes);
      }
    }
    return true;
  }

  /// In any batch but the last, whose damage nobody can tell from a torn commit. False: there is no such batch.
  bool flip_bit(random_source& random) {
    if (batches_.size() < 2) return false;
    const extent& batch = batches_[random.below(batches_.size() - 1)];
    char& byte = files_[batch.file].at(batch.offset + random.below(batch.bytes));
    byte = static_cast<char>(byte ^ (1 << random.below(8)));
    return true;
  }

  /// Into the folder of a store that is closed.
  void put_back(const std::filesystem::path& folder) const {
    for (std::size_t i = 0; i < names.size(); ++i) std::ofstream(folder / names[i], std::ios::binary) << files_[i];
  }

 private:
  static constexpr std::array names{"data.mdb", "redo.0", "redo.1"};
  using files = std::array<std::string, names.size()>;
  static constexpr std::size_t batch_head_bytes = 16;
  struct extent {
    std::size_t file = 0;  // in `names`
    std::size_t offset = 0;
    std::size_t bytes = 0;
  };

  static files read(const std::filesystem::path& folder) {
    files found;
    for (std::size_t i = 0; i < names.size(); ++i) {
      found[i].resize(std::filesystem::file_size(folder / names[i]));
      std::ifstream(folder / names[i], std::ios::binary)
          .read(found[i].data(), static_cast<std::streamsize>(found[i].size()));
    }
    return found;
  }

  files files_;
  std::vector<extent> batches_;  // oldest first
  std::uint64_t last_batch_ = 0;
};

}  // namespace hive::test
