#include "persistence/lmdb/damage_record.hpp"

#include "persistence/folder.hpp"

namespace hive::persistence {

std::string describe_row(std::string_view table, std::string_view key) {
  constexpr std::string_view digits = "0123456789abcdef";
  constexpr std::size_t shown_bytes_max = 40;
  std::string text = "row ";
  for (const char letter : key.substr(0, shown_bytes_max)) {
    const auto byte = static_cast<unsigned char>(letter);
    text += digits[byte / digits.size()];
    text += digits[byte % digits.size()];
  }
  return text.append(key.size() > shown_bytes_max ? "..." : "").append(" of table ").append(table);
}

void damage_record::configure(const std::filesystem::path& file, const store_options& options) {
  file_ = file;
  advice_ = options.damage_advice.empty() ? restore_advice : ". " + options.damage_advice;
  thrown_code_ = options.damage_code;
}

void damage_record::raise(const std::string& what) {
  const std::string message = file_.string() + " is damaged: " + what + advice_;
  std::call_once(once_, [&] {
    message_ = message;
    has_message_ = true;
  });
  throw core::table_error{thrown_code_, message};
}

std::optional<error> damage_record::first() const {
  if (!has_message_) return std::nullopt;
  return error{errc::data_loss, message_, {}};
}

}  // namespace hive::persistence
