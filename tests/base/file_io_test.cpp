#include "base/file_io.hpp"

#include <catch2/catch.hpp>

#include "tests/temporary_folder.hpp"

namespace hive {
namespace {

TEST_CASE("positioned reads end with the file, and failures leave their cause in errno") {
  const test::temporary_folder folder;
  const std::filesystem::path path = folder.path() / "file";
  unique_fd file{::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)};
  const std::string filler(10'000, 'x');
  REQUIRE(write_all(file.get(), filler));
  REQUIRE(pwrite_all(file.get(), "end", filler.size()));
  CHECK(read_whole_file(path) == filler + "end");

  std::string bytes(100, '\0');
  REQUIRE(pread_all(file.get(), bytes, filler.size() - 1));
  CHECK(bytes == "xend");

  file.reset();
  const int cause = pread_all(file.get(), bytes, 0) ? 0 : errno;
  CHECK(cause == EBADF);
  CHECK_FALSE(write_all(file.get(), "x"));
  CHECK_FALSE(pwrite_all(file.get(), "x", 0));
  CHECK(read_whole_file(folder.path()).empty());
  CHECK(sync_directory(folder.path()));
  CHECK_FALSE(sync_directory(path));
}

}  // namespace
}  // namespace hive
