#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

// Reads the XML in the answers of S3 and its token service.
namespace hive::apps {

/// The text of the first element with this name, without blanks around it. Empty if there is none.
std::string xml_text_of(std::string_view document, std::string_view name);

/// One page of the answer to ListObjectsV2.
struct s3_listing {
  /// The texts keep their entities, such as `&quot;`, because stored fingerprints are hashes of that form.
  struct object {
    std::string key;
    std::string etag;
    std::string size;
    std::string last_modified;
  };
  std::vector<object> objects;
  std::string next_token;
  bool is_truncated = false;
};

/// Nothing unless the document is a whole listing.
std::optional<s3_listing> read_s3_listing(std::string_view document);

}  // namespace hive::apps
