#include "core/records/stored_text.hpp"

#include <algorithm>

#include "base/utf8.hpp"

namespace hive::core {

stored_text::stored_text(std::string_view text, const v1::Wording* mark) {
  const std::size_t worded = mark == nullptr ? 0 : text.size() - std::min<std::size_t>(mark->user_bytes(), text.size());
  wording_ = text.substr(0, worded);
  user_ = text.substr(worded);
  if (mark != nullptr) code_ = mark->code();
}

stored_text stored_text::followed_by(std::string_view separator, const stored_text& detail) const {
  if (detail.empty()) separator = {};
  if (!code_) return user_text(user_ + std::string{separator} + detail.whole());
  stored_text joined = detail;
  joined.wording_.insert(0, wording_ + std::string{separator});
  joined.code_ = detail.code_ ? *code_ + "," + *detail.code_ : code_;
  return joined;
}

stored_text stored_text::cut(std::size_t bytes_max) const {
  constexpr std::size_t reserved_bytes_max = 256;
  const std::size_t reserved_for_wording = code_ ? std::min(reserved_bytes_max, bytes_max / 4) : 0;
  stored_text left;
  left.code_ = code_;
  if (empty()) return left;
  left.user_ = cut_utf8(user_, bytes_max - reserved_for_wording);
  left.wording_ = cut_utf8(wording_, bytes_max - left.user_.size());
  return left;
}

v1::Wording stored_text::mark() const {
  v1::Wording mark;
  mark.set_code(code_.value_or(""));
  mark.set_user_bytes(static_cast<std::uint32_t>(user_.size()));
  return mark;
}

}  // namespace hive::core
