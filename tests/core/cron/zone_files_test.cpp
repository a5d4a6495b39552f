#include "core/cron/zone_files.hpp"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include <catch2/catch.hpp>

#include "core/cron/time_zone.hpp"

namespace {

/// A folder that TZDIR names while this lives.
class zone_folder {
 public:
  zone_folder() : path_((std::filesystem::temp_directory_path() / "hive-zones-XXXXXX").string()) {
    REQUIRE(::mkdtemp(path_.data()) != nullptr);
    ::setenv("TZDIR", path_.c_str(), 1);  // NOLINT(concurrency-mt-unsafe): the test has one thread
  }
  zone_folder(const zone_folder&) = delete;
  zone_folder& operator=(const zone_folder&) = delete;
  ~zone_folder() {
    ::unsetenv("TZDIR");  // NOLINT(concurrency-mt-unsafe)
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }

  void write(const std::string& name, const std::string& bytes) const { std::ofstream{path_ + "/" + name} << bytes; }

 private:
  std::string path_;
};

std::string big_endian(std::uint64_t number, unsigned bytes) {
  std::string text;
  while (bytes-- > 0) text += static_cast<char>(number >> (8 * bytes));
  return text;
}

/// A zone file as `zic -b slim` writes it (RFC 8536): one change, to summer time in 1996, and a rule for all later
/// ones.
std::string slim_zone_file() {
  const auto header = [](unsigned changes, unsigned types, unsigned letters) {
    return "TZif2" + std::string(15 + 12, '\0') + big_endian(changes, 4) + big_endian(types, 4) +
           big_endian(letters, 4);
  };
  const auto type = [](unsigned offset, unsigned is_summer, unsigned name) {
    return big_endian(offset, 4) + big_endian(is_summer, 1) + big_endian(name, 1);
  };
  return header(0, 1, 1) + type(0, 0, 0) + '\0' + header(1, 2, 9) + big_endian(828'234'000, 8) + big_endian(1, 1) +
         type(3600, 0, 0) + type(7200, 1, 4) + "CET" + '\0' + "CEST" + '\0' + "\nCET-1CEST,M3.5.0,M10.5.0/3\n";
}

}  // namespace

TEST_CASE("a slim zone file in TZDIR has winter and summer time in every later year") {
  const zone_folder folder;
  folder.write("Slim", slim_zone_file());
  const auto zone = hive::cron::time_zone::find("Slim");
  REQUIRE(zone);
  CHECK(zone->text_of(1'798'761'600'000) == "2027-01-01T01:00:00+01:00");
  CHECK(zone->text_of(1'814'400'000'000) == "2027-07-01T02:00:00+02:00");
  const hive::cron::zone_span summer = zone->at(1'814'400'000);
  CHECK(zone->text_of(summer.begin * 1000) == "2027-03-28T03:00:00+02:00");
  CHECK(zone->text_of(summer.end * 1000) == "2027-10-31T02:00:00+01:00");
  CHECK(zone->at(summer.begin).begin == summer.begin);
  CHECK(zone->at(summer.begin - 1).end == summer.begin);
}

TEST_CASE("summer time goes on after 2037") {
  CHECK(hive::cron::time_zone::find("Europe/Berlin")->text_of(2'540'246'400'000) == "2050-07-01T02:00:00+02:00");
}

TEST_CASE("a name that is not a zone file is refused") {
  const zone_folder folder;
  folder.write("zonenow.tab", "# a table\n");
  folder.write("SECURITY", "a text\n");
  folder.write("Cut", slim_zone_file().substr(0, 100));
  const std::string name =
      GENERATE("zonenow.tab", "tzdata.zi", "SECURITY", "Cut", "Europe", "../zoneinfo/UTC", "/usr/share/zoneinfo/UTC");
  const auto zone = hive::cron::time_zone::find(name);
  REQUIRE_FALSE(zone);
  CHECK_THAT(zone.failure().message, Catch::Contains("there is no time zone '" + name + "'"));
}
