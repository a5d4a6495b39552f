#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <google/protobuf/repeated_ptr_field.h>

#include "base/errc.hpp"
#include "hive/v1/access.pb.h"

namespace hive::core {

inline constexpr std::uint64_t answered_as_bytes_max = 256;

/// permission_denied if others have to answer. `by`: "token ci"; approvers may leave out what kind of name it is.
/// An approver may also be one of the caller's claims.
inline std::optional<error> check_approver(const google::protobuf::RepeatedPtrField<std::string>& approvers,
                                           std::string_view by, const v1::Caller& caller) {
  if (approvers.empty()) return std::nullopt;
  const std::string_view name = by.substr(std::min(by.find(' ') + 1, by.size()));
  std::string allowed;
  for (const std::string& approver : approvers) {
    if (!by.empty() && (approver == by || approver == name)) return std::nullopt;
    if (std::ranges::count(caller.claims(), approver) != 0) return std::nullopt;
    allowed += (allowed.empty() ? "" : ", ") + approver;
  }
  return error{errc::permission_denied,
               "only " + allowed + " may answer, not " +
                   (by.empty() ? std::string{"an unauthenticated caller"} : std::string{by}),
               {}};
}

}  // namespace hive::core
